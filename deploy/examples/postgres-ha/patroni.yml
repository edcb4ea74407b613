# start-db adds the member's name, its addresses and the passwords.
scope: db

etcd3:
  hosts: [etcd-1:2379, etcd-2:2379, etcd-3:2379]

restapi:
  listen: 0.0.0.0:8008

bootstrap:
  initdb: [data-checksums, encoding: UTF8, locale: C.UTF-8]
  # These settings apply at the first start. Change them later with "patronictl edit-config".
  dcs:
    loop_wait: 5
    # A commit returns only when a second member has it, and only that member can become the primary.
    # While both replicas are down, commits continue with one copy. With synchronous_mode_strict, they would wait instead.
    synchronous_mode: true
    # The primary stays writable without etcd, as long as it reaches all members.
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
      parameters:
        wal_keep_size: 1GB

postgresql:
  listen: 0.0.0.0:5432
  data_dir: /data/postgres
  pgpass: /tmp/pgpass
  # A former primary from an older backup cannot be rewound, and has to copy the data again.
  remove_data_directory_on_rewind_failure: true
  use_unix_socket: true
  use_unix_socket_repl: true
  parameters:
    unix_socket_directories: /tmp
  pg_hba:
    - local all all trust
    - local replication all trust
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
  authentication:
    superuser: { username: postgres }
    replication: { username: replicator }
