# The configuration of Debian's docker-registry, /etc/docker/registry/config.yml, with TLS and passwords.
version: 0.1
storage:
  filesystem: { rootdirectory: /var/lib/docker-registry }
auth:
  htpasswd: { realm: registry, path: /etc/docker/registry/htpasswd }
http:
  addr: :5000
  tls: { certificate: /etc/docker/registry/cert.pem, key: /etc/docker/registry/key.pem }
