# Alerts for each kind of problem in docs/monitoring.md. All managers report the same state, so the rules take the maximum.
groups:
  - name: natswarm
    rules:
      - alert: SwarmHasNoLeader
        expr: max(natswarm_leader_known) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: The swarm has no leader and cannot accept commands. Containers keep running.
          todo: Run natswarm doctor on each manager. More than half of them must be up, reach each other, and have disks that are writable and fast enough.
      - alert: SwarmManagerUnreachable
        expr: max(natswarm_managers{reachability="unreachable"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} managers are unreachable.'
          todo: Find them with docker node ls, and run natswarm doctor on each.
      - alert: SwarmReplicaStalled
        expr: max(natswarm_troubles{kind="replica-stalled"}) > 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} managers no longer store the state log, and do not count toward the quorum.'
          todo: natswarm doctor names the managers and the cause. Check their disks.
      - alert: SwarmNodeDown
        expr: max(natswarm_troubles{kind="node-down"}) > 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} nodes are down. Their tasks are rescheduled if other nodes have capacity.'
          todo: docker node inspect NAME shows whether the machine, natswarm or its Docker Engine is not responding. Start it, or remove the node with docker node rm --force.
      - alert: SwarmNodeResting
        expr: max(natswarm_troubles{kind="node-resting"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} nodes are flapping, so new tasks prefer other nodes.'
          todo: Check their network and power.
      - alert: SwarmPortInUse
        expr: max(natswarm_troubles{kind="port-in-use"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} published ports are closed on some nodes, because another program listens there.'
          todo: natswarm doctor names the services and nodes. Stop that program, or publish another port.
      - alert: SwarmEncryptionUnavailable
        expr: max(natswarm_troubles{kind="encryption-unavailable"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} nodes cannot encrypt traffic, so they get no tasks on overlay networks.'
          todo: natswarm doctor names the nodes. Upgrade natswarm there, or install WireGuard.
      - alert: SwarmDataPathBlocked
        expr: max(natswarm_troubles{kind="data-path-blocked"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Overlay traffic does not pass between some nodes. Their containers keep running.
          todo: natswarm doctor names the nodes and the UDP port. Allow it in their firewalls and the provider's.
      - alert: SwarmNetworkFailing
        expr: max(natswarm_troubles{kind="network-failing"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} nodes cannot set up their overlay networks.'
          todo: natswarm doctor names the nodes and the error.
      - alert: NatswarmNotRunning
        expr: up{job="natswarm"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: natswarm on {{ $labels.instance }} is not responding. Its containers keep running.
          todo: Check its log with journalctl -u natswarm.
      - alert: NatswarmNotActive
        expr: natswarm_node_active == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: natswarm is running on {{ $labels.instance }}, but the node is not an active swarm member.
          todo: docker info shows the cause. A locked manager needs docker swarm unlock.
      - alert: SwarmServiceShort
        expr: max(natswarm_troubles{kind="service-short"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} services have fewer running tasks than desired.'
          todo: Find them with docker service ls. docker service ps NAME shows the cause.
      - alert: SwarmTasksWithoutNode
        expr: max(swarm_manager_tasks_total{state="pending"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} tasks are pending and cannot be scheduled.'
          todo: docker service ps --no-trunc NAME shows the unmet requirements.
      - alert: SwarmTasksFail
        expr: max(natswarm_troubles{kind="tasks-failing"}) > 0
        labels: { severity: warning }
        annotations:
          summary: Tasks are in a restart loop.
          todo: Find the service with docker service ls, and check its logs with docker service logs NAME.
      - alert: SwarmUpdateStopped
        expr: max(natswarm_troubles{kind="update-stopped"}) > 0
        labels: { severity: warning }
        annotations:
          summary: The update of {{ $value }} services has stopped or was rolled back.
          todo: docker service inspect --pretty NAME shows the cause. Update again or use docker service rollback NAME.
      - alert: SwarmVolumeUnavailable
        expr: max(natswarm_troubles{kind="volume-unavailable"}) > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} volumes are missing, or on nodes that are down.'
          todo: Run natswarm doctor on a manager for details and recovery steps.
      - alert: SwarmVolumeLeftBehind
        expr: max(natswarm_troubles{kind="volume-left-behind"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} volumes have data that their services no longer see.'
          todo: Run natswarm doctor on a manager for details and recovery steps.
      - alert: SwarmBackupFailed
        expr: max(natswarm_troubles{kind="backup-failed"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} backups have failed or are overdue.'
          todo: Run natswarm doctor on a manager for details and recovery steps.
      - alert: SwarmDomainFailing
        expr: max by (domain, error) (natswarm_domain_expiry_seconds{error!=""}) and on () max(natswarm_troubles{kind="domain-failing"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.domain }}: {{ $labels.error }}.{{ if $value }} Its certificate is valid until {{ $value | humanizeTimestamp }}.{{ end }}'
          todo: natswarm proxy ls shows the details. After a fix for a certificate, run natswarm proxy retry DOMAIN.
      - alert: SwarmJobFailed
        expr: max(natswarm_troubles{kind="job-failed"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} jobs have failed for good, or keep failing.'
          todo: Find them with natswarm doctor on a manager, and run them again with docker service update --force NAME.
      - alert: SwarmJobsBlocked
        expr: max(natswarm_troubles{kind="jobs-blocked"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} job templates cannot start their jobs, or have a full queue.'
          todo: Run natswarm doctor on a manager for the cause.
      - alert: SwarmRunMissed
        expr: max(natswarm_troubles{kind="run-missed"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} scheduled jobs have missed a run.'
          todo: Run natswarm doctor on a manager for details. Often the previous run has not finished.
      - alert: SwarmConsumerStalled
        expr: max(natswarm_troubles{kind="consumer-stalled"}) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} consumers are not handling their events.'
          todo: Find them with natswarm doctor on a manager. natswarm client inspect NAME shows the holder and its error.
      - alert: SwarmServiceExited
        expr: max(natswarm_troubles{kind="service-exited"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} services have exited and will not restart.'
          todo: Find them with natswarm doctor on a manager, and check their restart policy.
      - alert: SwarmReleaseFailed
        expr: max(natswarm_troubles{kind="release-failed"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} releases have failed or were rolled back.'
          todo: natswarm release ls shows the cause.
      - alert: SwarmDiskLow
        expr: max(natswarm_troubles{kind="disk-low"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} disks are almost full.'
          todo: natswarm node df shows the nodes, and natswarm doctor what fills them.
      - alert: SwarmAlertsFail
        expr: max(natswarm_troubles{kind="alert-failing"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} alert targets do not accept messages.'
          todo: natswarm alert ls shows the cause.
      - alert: SwarmRecoveryIncomplete
        expr: max(natswarm_troubles{kind=~"not-backed-up|recovery-warning"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Recovery misses data, or its settings need attention.
          todo: natswarm recovery status shows the details.
      - alert: SwarmVolumeStranded
        expr: max(natswarm_troubles{kind="volume-notice"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} unused volumes are on nodes that are down.'
          todo: natswarm volume ls shows them. Bring their nodes back.
      - alert: SwarmEncryptionUnchosen
        expr: max(natswarm_troubles{kind="encryption-unchosen"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Traffic between the nodes is not encrypted, and nobody has chosen that.
          todo: Run natswarm swarm encrypt, or add --off to keep plain text on a trusted network.
      - alert: SwarmProxyOutdated
        expr: max(natswarm_troubles{kind="proxy-outdated"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The HTTPS proxy lags behind this release.
          todo: natswarm doctor on a manager shows the command that updates it.
      - alert: NatswarmDiskLow
        # the limits of docs/troubleshooting.md: 512 MiB, or a tenth of a small disk
        expr: natswarm_disk_free_bytes < clamp_max(natswarm_disk_size_bytes / 10, 512 * 2 ^ 20)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Only {{ $value | humanize1024 }}B available for the state directory on {{ $labels.instance }}.
          todo: Free up disk space. At half the alert threshold, managers reject commands that add to the state.
      - alert: NatswarmCertificateEnds
        expr: natswarm_certificate_renew_by_seconds < time()
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }} expires soon, and renewal is failing.
          todo: Run natswarm doctor on that node. Renewal requires a reachable manager.
      - alert: SwarmRootCertificateEnds
        expr: min(natswarm_root_certificate_end_seconds) - time() < 90 * 86400
        labels: { severity: warning }
        annotations:
          summary: The swarm's root certificate expires in less than 90 days.
          todo: Rotate it with docker swarm ca --rotate.
      - alert: SwarmIsSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(swarm_raft_transaction_latency_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The p99 write latency of the state log is above 500 ms.
          todo: Check disk latency and CPU load on the managers.
