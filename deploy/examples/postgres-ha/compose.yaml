name: pg

services:
  # Applications connect to postgres:5432, which always leads to the primary.
  postgres:
    build: .
    command: [haproxy, -f, /etc/haproxy/haproxy.cfg]
    networks: [default, cluster]
    deploy:
      replicas: 2
      update_config: { order: start-first }

  db:
    build: .
    command: [start-db]
    hostname: db-{{.Task.Slot}}
    networks: [cluster]
    volumes: [db:/data]
    secrets: [superuser-password, replication-password]
    # Parallel queries share their hash tables there, and fail with Docker's default of 64 MB.
    shm_size: 1gb
    stop_grace_period: 2m
    healthcheck:
      test: [CMD, check-db]
      interval: 10s
      start_period: 1h
      start_interval: 2s
    deploy:
      replicas: 3
      labels: { natswarm.quorum: db }
      update_config: { monitor: 15s }
      rollback_config: { monitor: 15s }

  etcd:
    build: .
    command: [start-etcd]
    hostname: etcd-{{.Task.Slot}}
    networks: [cluster]
    volumes: [etcd:/data]
    stop_grace_period: 30s
    healthcheck:
      test: [CMD, check-etcd]
      interval: 10s
      start_period: 10m
      start_interval: 2s
    deploy:
      replicas: 3
      labels: { natswarm.quorum: etcd }

networks:
  # Neither etcd nor Patroni's API asks for a password, so applications must not join this network.
  cluster: { internal: true }

volumes:
  db:
    name: pg_db-{{.Task.Slot}}
  etcd:
    name: pg_etcd-{{.Task.Slot}}
    # The backup leaves the data out, because etcd cannot start from copies of different moments. Patroni fills a new etcd again.
    labels:
      natswarm.backup: dump-tar
      natswarm.backup.command: tar -C /data -c name

secrets:
  superuser-password: { external: true }
  replication-password: { external: true }
