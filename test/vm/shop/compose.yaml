# Built on vm1, and run on vm2.
name: shop
services:
  plain:
    build: .
    hostname: plain-{{.Node.Hostname}}
    deploy:
      placement: { constraints: [node.hostname==vm2] }
      labels: { natswarm.http.host: plain.example.org }
  private:
    build: .
    hostname: private-{{.Node.Hostname}}
    networks: [encrypted]
    deploy:
      placement: { constraints: [node.hostname==vm2] }
      labels: { natswarm.http.host: private.example.org }
  db:
    build: .
    init: true
    # It writes all the time, so that a backup or a move always meets changes.
    command:
      - sh
      - -c
      - |
        { echo 'pragma journal_mode = wal; create table if not exists orders (name); create table if not exists ticks (data);'
          while sleep 1; do echo 'insert into ticks values (randomblob(1000));'; done
        } | sqlite3 -cmd '.timeout 60000' /data/db
    volumes: [data:/data]
    deploy:
      placement: { constraints: [node.labels.db==yes] }
networks:
  encrypted:
    driver_opts: { encrypted: "" }
volumes:
  data:
    labels:
      # the default suits real machines
      natswarm.backup.max-downtime: 5m
      natswarm.backup.check: sqlite3 /data/db 'select name from orders' | grep -x first
