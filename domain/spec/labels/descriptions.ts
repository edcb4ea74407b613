import { httpDescriptions } from './http-descriptions.ts';

/** The text of docs/labels.md, in Markdown. To regenerate the page: `UPDATE_DOCS=1 npx jest test/unit/docs-labels`. */
export const labelDescriptions = {
  'natswarm.schedule': {
    value: 'cron expression, `@daily`, `@hourly` or `never`',
    description: 'Runs a job on a [cron schedule](scheduled-jobs.md). Jobs only.',
  },
  'natswarm.schedule.timezone': {
    value: 'time zone, such as `Europe/Berlin`; default `UTC`',
    description: "Time zone of the job's schedule.",
  },
  'natswarm.schedule.overlap': {
    value: '`wait` (default), `skip` or `replace`',
    description:
      'Concurrency policy for a scheduled run that is due while the previous one is still running.',
  },
  'natswarm.job.timeout': {
    value: 'duration',
    description:
      'Deadline for each run of a replicated [job](bus.md#jobs), including scheduling and retries.',
  },
  'natswarm.job.retain': {
    value: 'duration, at least `1s`',
    description:
      'Removes a replicated job this long after its end. On a template, it applies to its jobs. Otherwise it is refused for scheduled jobs and in stack files.',
  },
  'natswarm.job.parameters': {
    value: 'list of variables, which may be empty',
    description:
      'Makes a replicated job a [template](job-templates.md), and names the variables that programs may set.',
  },
  'natswarm.job.concurrency': {
    value: 'number from 1 to 1000',
    description: 'How many jobs of a template run at a time. The others wait in order.',
  },
  'natswarm.job.template': {
    value: 'service name',
    description: 'Set by natswarm on each [dispatched job](job-templates.md#jobs): its template.',
  },
  'natswarm.job.key': {
    value: 'text',
    description: 'Set by natswarm on each dispatched job: its key, without control characters.',
  },
  'natswarm.job.copy-of': {
    value: 'service name',
    description:
      'Set by natswarm on the job of a [`natswarm run`](environments.md#run-a-command): its service.',
  },
  'natswarm.update-window': {
    value: 'cron expression',
    description:
      'Restricts [rollouts](rollouts.md) to maintenance windows that open at these times.',
  },
  'natswarm.update-window.duration': {
    value: 'duration, such as `90m`; default `1h`',
    description: 'How long each maintenance window stays open.',
  },
  'natswarm.update-window.timezone': {
    value: 'time zone, such as `Europe/Berlin`; default `UTC`',
    description: 'Time zone of the maintenance windows.',
  },
  'natswarm.update.canary': {
    value: 'count or percentage, such as `2` or `10%`',
    description: 'Number of [canary](rollouts.md) tasks to update first.',
  },
  'natswarm.update.canary.wait': {
    value: 'duration up to `24h`; default: `--update-monitor`',
    description: 'How long the canaries must run before the rollout continues.',
  },
  'natswarm.update.before': {
    value: 'job name',
    description: '[Pre-update job](rollouts.md) that must complete before any task is replaced.',
  },
  'natswarm.update.check': {
    value: 'URL, such as `http://:8080/healthz`',
    description:
      '[HTTP check](rollouts.md) that must return a 2xx status before the rollout continues.',
  },
  'natswarm.update.check.timeout': {
    value: 'duration up to `24h`; default `1m`',
    description: 'How long to wait for the HTTP check to pass.',
  },
  'natswarm.publish.snat': {
    value: '`true`',
    description:
      "Applies source NAT to [published ports](network.md): tasks see the node's IP address instead of the client's.",
  },
  'natswarm.publish.prefer-local': {
    value: '`true`',
    description:
      'Routes connections to a task on the node that receives them, if one is running there.',
  },
  'natswarm.publish.bind': {
    value: 'IP address or interface',
    description: 'Publishes all ports on this address or interface only.',
  },
  'natswarm.publish.bind-ports': {
    value: 'list, such as `8181=127.0.0.1,53/udp=eth1`',
    description: 'Publishes individual ports on one address or interface each.',
  },
  'natswarm.publish.take-over': {
    value: '`true`',
    description:
      'Publishes the ports even on nodes where [another program listens](network.md#ports-that-a-host-uses) on them. That program gets no more connections.',
  },
  'natswarm.scale.min': {
    value: '0 to 100,000; default 1',
    description: 'Minimum number of replicas. 0 enables [scale to zero](autoscaling.md).',
  },
  'natswarm.scale.max': {
    value: '1 to 100,000',
    description: 'Maximum number of replicas for [autoscaling](autoscaling.md).',
  },
  'natswarm.scale.cpu': {
    value: 'percentage, such as `70%`',
    description:
      'Target average CPU utilization, relative to the reservation (or the limit, if there is no reservation).',
  },
  'natswarm.scale.memory': {
    value: 'percentage, such as `80%`',
    description:
      'Target average memory utilization, relative to the reservation (or the limit, if there is no reservation).',
  },
  'natswarm.scale.url': {
    value: 'URL, such as `http://:9100/load`',
    description: 'Endpoint that serves a [custom metric](autoscaling.md).',
  },
  'natswarm.scale.target': {
    value: 'number',
    description:
      'Target value of the custom metric per replica. Without `natswarm.scale.url`, a bus client pushes the metric.',
  },
  'natswarm.scale.metric': {
    value: 'metric name, such as `requests_in_flight`',
    description: 'Prometheus metric to read from `natswarm.scale.url`.',
  },
  'natswarm.scale.connections': {
    value: 'number',
    description: 'Target number of open connections per replica.',
  },
  'natswarm.scale.idle': {
    value: 'duration; default `5m`',
    description: 'How long the service must have no connections before it scales to zero.',
  },
  'natswarm.placement': {
    value: '`spread` (default), `pack` or `use`',
    description:
      '[Placement strategy](scheduling.md). `pack` fills one node before using the next (bin packing); `use` prefers the least loaded nodes.',
  },
  'natswarm.priority': {
    value: '-999 to 999; default 0',
    description:
      '[Scheduling priority](scheduling.md). Higher-priority tasks are placed first and can preempt lower-priority ones.',
  },
  'natswarm.quorum': {
    value: 'name of a cluster, such as `db`',
    description:
      'Makes the replicas the members of a [replicated database](quorum.md), which natswarm stops only one at a time.',
  },
  'natswarm.protect': {
    value: '`true`',
    description:
      "[Protects the service's stack](environments.md#protect-a-stack) from removal, and from a deploy that does not name it.",
  },
  'natswarm.ship': {
    value: '`true`, or `unsafe` to accept host access',
    description:
      "Lets [keys](keys.md) with the permission `ship:STACK` replace the service's image.",
  },
  'natswarm.start-after': {
    value: 'up to 64 comma-separated service names',
    description: '[Start order](scheduling.md): tasks wait until these services are running.',
  },
  'natswarm.restart': {
    value: '`unless-done`',
    description: 'A task that exits by itself with code 0 counts as complete and is not restarted.',
  },
  'natswarm.client.allow': {
    value: '[permissions](bus.md#permissions), separated by commas or spaces',
    description:
      'Gives each task its own [bus credentials](security.md#credentials-for-services). Changing the permissions replaces the tasks.',
  },
  'natswarm.volumes': {
    value: '`pinned`, `prefer` or `any`',
    description:
      '[Placement policy](volumes.md#placement-policies) for local volumes. The swarm label sets the default for all services.',
  },
  'natswarm.volumes.with': {
    value: 'up to 64 comma-separated service names',
    description: "Initial placement also considers these services' volumes and constraints.",
  },
  'natswarm.volumes.anonymous': {
    value: '`keep` or `discard`',
    description:
      'Whether [anonymous volumes](volumes.md#anonymous-volumes) outlive their task. By default, those at data paths do.',
  },
  'natswarm.directories': {
    value:
      'up to 64 comma-separated paths on the node, each optionally with `=live`, `=stop` or `=none`',
    description:
      'The [bind-mounted directories](volumes.md#directories) to track: tasks stay with them, and recovery backs them up. `none` marks one that needs neither.',
  },
  'natswarm.devices': {
    value: 'list, such as `/dev/dri,/dev/ttyUSB0`',
    description: 'Host devices to add to the container. The node must permit them with `--allow`.',
  },
  'natswarm.privileged': {
    value: '`true`',
    description:
      'Runs the container in privileged mode. The node must permit it with `--allow privileged`.',
  },
  'natswarm.sidecar-of': {
    value: 'full service name',
    description:
      "Runs as a sidecar: shares that service's node and network namespace, and is replaced together with its tasks.",
  },
  'natswarm.groups': {
    value: 'comma-separated groups',
    description: 'Sets supplementary groups, for which stack files have no field.',
  },
  'natswarm.no-new-privileges': {
    value: '`true` or `false`',
    description: 'Sets `NoNewPrivileges`, for which stack files have no field.',
  },
  'natswarm.security-opt': {
    value: 'space-separated list, such as `apparmor=strict label=type:svirt_apache_t`',
    description: "Sets the container's AppArmor profile and SELinux label.",
  },
  'natswarm.tmpfs': {
    value: 'space-separated list, such as `/run:exec,uid=1000 /tmp`',
    description:
      "Mounts a tmpfs at each path, with the options of `docker run --tmpfs`. It takes the place of the service's tmpfs mount at that path.",
  },
  'natswarm.publish.bind-host-ports': {
    value: 'list, such as `8080:80/tcp=127.0.0.1`',
    description:
      'Binds host-mode ports to IPv4 or IPv6 addresses. Use 0 for a published port that the engine chooses. A node’s advertised or data path address restricts tasks to that node; other addresses may need a constraint.',
  },
  'natswarm.volumes.from': {
    value: 'up to 64 full service names, each optionally with `:ro`',
    description:
      "Mounts the anonymous volumes of these services' first replicas, and runs on their node.",
  },
  'natswarm.volumes.shared': {
    value: '`true`',
    description:
      'Lets other services name this one in `natswarm.volumes.from`. Requires `natswarm.volumes.anonymous=keep`.',
  },
  'natswarm.backup': {
    value: '`pause`, `stop`, `live`, `dump` or `dump-tar`; for a volume also `none`',
    description:
      "The [backup method](recovery.md#methods). On a job's container, it makes the job a backup. A volume's default is `pause`; `none` excludes it.",
  },
  'natswarm.backup.command': {
    value: 'shell command',
    description: 'Prints the dump, for the methods `dump` and `dump-tar`.',
  },
  'natswarm.backup.schedule': {
    value: 'cron expression, in UTC',
    description: 'When the volume is backed up.',
  },
  'natswarm.backup.keep': {
    value: 'default `last=3,daily=7,weekly=4,monthly=6`',
    description: 'Backup retention policy.',
  },
  'natswarm.backup.max-downtime': {
    value: 'duration; default `30s` for `pause`, and `0s`, no limit, for `stop`',
    description:
      'A backup fails, and its services resume, when they have been frozen or stopped for this long.',
  },
  'natswarm.backup.service': {
    value: 'service name; on a job, with the prefix of its stack',
    description: 'Service that runs the dump or check command, if several mount the volume.',
  },
  'natswarm.backup.check': {
    value: 'shell command, or JSON array',
    description:
      'Must succeed on a restored copy for a [verification](recovery.md#test-backups) to pass.',
  },
  'natswarm.backup.check.timeout': {
    value: 'duration up to `24h`; default `2m`',
    description: 'How long the check command is repeated while the service starts.',
  },
  'natswarm.backup.verify.schedule': {
    value: 'cron expression, in UTC, or `never`',
    description: "When the volume's backup is tested.",
  },
  'natswarm.backup.verify.constraint': {
    value: 'placement constraint',
    description:
      "Selects the nodes that may receive a copy for a test, in place of the services' constraints.",
  },
  'natswarm.satisfies': {
    value: 'constraints without spaces, separated by commas',
    description:
      'Placement constraints that the node meets in place of a lost one. A [restore](recovery.md#restore-the-swarm) sets it; a joining node cannot.',
  },
  ...httpDescriptions,
  'natswarm.secrets.env': {
    value: '`VARIABLE=SECRET`, separated by commas',
    description:
      'Sets [environment variables from secrets](security.md#secrets-as-environment-variables).',
  },
  'natswarm.images.cleanup': {
    value: '1 to 99; default: off',
    description:
      'Disk usage, in percent, above which nodes [remove unused images](images.md#automatic-cleanup).',
  },
  'natswarm.logs.size': {
    value: '0 to 100000; default: 20',
    description:
      'Size in MB of each [log file](maintenance.md#task-logs) of new containers. 0 removes the limit.',
  },
  'natswarm.logs.files': {
    value: '1 to 1000; default: 5',
    description: 'Number of log files of new containers.',
  },
  'natswarm.nodes.max': {
    value: '1 to 1,000,000; default: unlimited',
    description:
      'Maximum number of nodes, including those that are down. Further joins are rejected.',
  },
  'natswarm.joins.rate': {
    value: '1 to 100,000; default 25',
    description:
      'Node joins per second that each manager accepts. Bursts can be ten times as large.',
  },
  'natswarm.name': {
    value: 'up to 40 letters, digits, spaces, dots, dashes and underscores',
    description: 'Names the swarm in [alerts](alerts.md) and in the title of the dashboard.',
  },
  'natswarm.outage.grace': {
    value: 'a duration of up to 24h; default `15s`',
    description:
      'How long a silent node [keeps its tasks](operations.md#brief-outages). The label of a service overrides that of the swarm.',
  },
  'natswarm.stops.grace': {
    value: '0 to 86,400; default 60',
    description:
      'Seconds to wait before rescheduling the tasks of a node whose daemon was stopped.',
  },
  'natswarm.zone': {
    value: 'any text',
    description: 'The [dashboard](dashboard.md) groups nodes by this value.',
  },
} as const;
