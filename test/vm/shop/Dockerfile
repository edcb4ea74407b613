FROM natswarm-web:1
ADD files.tar /
