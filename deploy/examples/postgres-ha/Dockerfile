FROM debian:bookworm-slim AS packages
# The volumes' files belong to these IDs, so never change them. Debian would choose others whenever the packages change.
RUN groupadd --system --gid 104 postgres \
 && useradd --system --uid 102 --gid postgres --home-dir /var/lib/postgresql --shell /bin/bash postgres
# "patronictl edit-config" needs an editor, and less to show the changes.
RUN apt-get update \
 && apt-get install -y --no-install-recommends curl etcd-client etcd-server haproxy less nano patroni postgresql-15 python3-etcd \
 && rm -rf /var/lib/apt/lists/* /var/lib/postgresql/15

FROM packages
ENV PATH=/usr/lib/postgresql/15/bin:/usr/local/bin:/usr/sbin:/usr/bin:/bin PATRONICTL_CONFIG_FILE=/etc/patroni.yml
ENV EDITOR=nano LANG=C.UTF-8
COPY haproxy.cfg /etc/haproxy/
COPY patroni.yml /etc/
COPY bin /usr/local/bin/
RUN chmod -R a+rX /etc/haproxy /etc/patroni.yml && chmod 755 /usr/local/bin/* && install -d -o postgres /data
USER postgres
