# Alerts for each kind of trouble that docs/metrics.md names. Managers know the same state, so the largest value counts.
groups:
  - name: natswarm
    rules:
      - alert: SwarmHasNoLeader
        expr: max(natswarm_leader_known) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: No manager knows a leader, so the swarm takes no commands. Containers keep running.
          todo: Start the managers that are down. More than half of them must run.
      - alert: SwarmManagerUnreachable
        expr: max(natswarm_managers{reachability="unreachable"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} managers do not answer.'
          todo: Look for them with docker node ls, and run natswarm doctor there.
      - alert: SwarmNodeDown
        expr: max(natswarm_troubles{kind="node-down"}) > 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} nodes are down. Their tasks run elsewhere if there is room.'
          todo: docker node inspect NAME says whether the machine, natswarm or its Docker Engine does not answer. Start it, or remove the node with docker node rm --force.
      - alert: SwarmNodeResting
        expr: max(natswarm_troubles{kind="node-resting"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} nodes were lost again and again, and get no new tasks for a while.'
          todo: Check their network and power.
      - alert: NatswarmNotRunning
        expr: up{job="natswarm"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: natswarm on {{ $labels.instance }} does not answer. Its containers keep running.
          todo: Look at its log with journalctl -u natswarm.
      - alert: NatswarmNotActive
        expr: natswarm_node_active == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: natswarm runs on {{ $labels.instance }}, but not as a part of the swarm.
          todo: docker info says why. A locked manager needs docker swarm unlock.
      - alert: SwarmServiceShort
        expr: max(natswarm_troubles{kind="service-short"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} services have fewer running tasks than they should.'
          todo: Find them with docker service ls. docker service ps NAME says why.
      - alert: SwarmTasksWithoutNode
        expr: max(swarm_manager_tasks_total{state="pending"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: No node takes {{ $value }} tasks.
          todo: docker service ps --no-trunc NAME says what the nodes lack.
      - alert: SwarmTasksFail
        expr: max(natswarm_troubles{kind="tasks-failing"}) > 0
        labels: { severity: warning }
        annotations:
          summary: Tasks end and start again and again.
          todo: Find the service with docker service ls, and read its last lines with docker service logs NAME.
      - alert: SwarmUpdateStopped
        expr: max(natswarm_troubles{kind="update-stopped"}) > 0
        labels: { severity: warning }
        annotations:
          summary: The update of {{ $value }} services has stopped or was rolled back.
          todo: docker service inspect --pretty NAME says why. Update again or use docker service rollback NAME.
      - alert: SwarmVolumeUnavailable
        expr: max(natswarm_troubles{kind="volume-unavailable"}) > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} volumes are on nodes that are down.'
          todo: natswarm doctor on a manager names them, and says what to do.
      - alert: SwarmVolumeLeftBehind
        expr: max(natswarm_troubles{kind="volume-left-behind"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} volumes have data that their services no longer see.'
          todo: natswarm doctor on a manager names them, and says what to do.
      - alert: SwarmBackupFailed
        expr: max(natswarm_troubles{kind="backup-failed"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} backups have failed or are overdue.'
          todo: natswarm doctor on a manager names them, and says what to do.
      - alert: SwarmJobFailed
        expr: max(natswarm_troubles{kind="job-failed"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} jobs were given up.'
          todo: Find them with natswarm doctor on a manager, and run them again with docker service update --force NAME.
      - alert: SwarmRunMissed
        expr: max(natswarm_troubles{kind="run-missed"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} scheduled jobs have missed a run.'
          todo: natswarm doctor on a manager says which, and why. Often the run before has not finished.
      - alert: NatswarmDiskLow
        # the limits of docs/operations.md: 512 MiB, or a tenth of a small disk
        expr: natswarm_disk_free_bytes < clamp_max(natswarm_disk_size_bytes / 10, 512 * 2 ^ 20)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Only {{ $value | humanize1024 }}B are free on the disk with the state of {{ $labels.instance }}.
          todo: Make room. With half of that, managers refuse commands that add something.
      - alert: NatswarmCertificateEnds
        expr: natswarm_certificate_renew_by_seconds < time()
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }} ends soon, and its renewal fails.
          todo: Run natswarm doctor there. The node needs a manager that it reaches.
      - alert: SwarmRootCertificateEnds
        expr: min(natswarm_root_certificate_end_seconds) - time() < 90 * 86400
        labels: { severity: warning }
        annotations:
          summary: The swarm's root certificate ends in less than 90 days.
          todo: Make a new one with docker swarm ca --rotate.
      - alert: SwarmIsSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(swarm_raft_transaction_latency_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: One of a hundred writes takes longer than half a second.
          todo: Look for a slow disk or busy processors on the managers.
