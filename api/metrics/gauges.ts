import type { LocalState } from '../../domain/managers/membership/local-state.ts';
import type { ServiceSum } from '../../domain/monitoring/usage/node-sums.ts';
import type { NodeMetrics } from './ports.ts';
import type { Counts, countState } from './state.ts';

/** Everything that the Prometheus gauges of one scrape are computed from. */
export interface GaugeInput {
  readonly local: LocalState;
  readonly version: string;
  readonly nodeMetrics: NodeMetrics;
  readonly manager?: { readonly hasLeader: boolean; readonly isLeader: boolean };
  /** Counts from the cluster state. Present only on a manager that reaches the leader. */
  readonly state?: ReturnType<typeof countState> & {
    readonly index: number;
    readonly clusterId: string;
  };
}
type Labels = Readonly<Record<string, string>>;
type Series = readonly (readonly [value: number, labels?: Labels])[];
interface GaugeRow {
  readonly help: string;
  readonly of: (input: GaugeInput) => Series;
}

/** Returns one value without labels, or nothing if the value is unknown. */
const single = (value: number | boolean | undefined): Series =>
  value === undefined ? [] : [[Number(value)]];
const seconds = (ms: number | undefined): Series => single(ms === undefined ? ms : ms / 1_000);
const byLabel = (label: string, counts: Counts | undefined): Series =>
  Object.entries(counts ?? {}).map(([word, count]) => [count, { [label]: word }]);
const byService = ({ services = [] }: NodeMetrics, of: (sum: ServiceSum) => number): Series =>
  services.map((sum) => [of(sum), { service: sum.name, stack: sum.stack }]);

/** Returns the sizes of a volume's copies. Copies on one node in the same state, such as replaced data, have equal labels and are summed. */
function volumeSizes({ ID, Copies }: ReturnType<typeof countState>['volumes'][number]): Series {
  const groups = Map.groupBy(Copies, ({ Hostname, State }) => `${Hostname} ${State}`);
  return [...groups.values()].flatMap((copies): Series => {
    const sizes = copies.flatMap(({ Size }) => Size ?? []);
    if (sizes.length === 0) return [];
    const { Hostname: node = '', State: state = '', Users = [] } = copies[0] ?? {};
    const labels = { volume: ID, node, state, services: Users.join() };
    return [[sizes.reduce((a, b) => a + b), labels]];
  });
}

/** One row for each gauge. Names with `swarm_` are dockerd's, so that existing dashboards and rules work. */
export const gauges: Readonly<Record<string, GaugeRow>> = {
  natswarm_info: {
    help: 'Version of natswarm on this node',
    of: ({ version }) => [[1, { version }]],
  },
  swarm_node_info: {
    help: 'Swarm and ID of this node',
    of: ({ local: { nodeId }, state }) =>
      nodeId === '' ? [] : [[1, { swarm_id: state?.clusterId ?? '', node_id: nodeId }]],
  },
  swarm_node_manager: {
    help: 'Whether this node is a manager',
    of: ({ local }) => single(local.manager),
  },
  natswarm_node_active: {
    help: 'Whether this node is an active swarm member',
    of: ({ local }) => single(local.state === 'active'),
  },
  natswarm_certificate_end_seconds: {
    help: "Expiry of this node's certificate, as Unix time; it is renewed automatically",
    of: ({ nodeMetrics }) => seconds(nodeMetrics.certificates?.endsAt),
  },
  natswarm_certificate_renew_by_seconds: {
    help: "Renewal deadline of this node's certificate, as Unix time; if it has passed, renewal is failing",
    of: ({ nodeMetrics }) => seconds(nodeMetrics.certificates?.renewBy),
  },
  natswarm_root_certificate_end_seconds: {
    help: "Expiry of the swarm's root CA certificate, as Unix time; rotate it with docker swarm ca --rotate",
    of: ({ nodeMetrics }) => seconds(nodeMetrics.certificates?.rootEndsAt),
  },
  natswarm_disk_free_bytes: {
    help: 'Free space on the disk with the state directory',
    of: ({ nodeMetrics }) => single(nodeMetrics.disk?.free),
  },
  natswarm_disk_size_bytes: {
    help: 'Size of the disk with the state directory',
    of: ({ nodeMetrics }) => single(nodeMetrics.disk?.size),
  },
  natswarm_service_cpu_cores: {
    help: "CPU cores that a service's tasks use on this node",
    of: ({ nodeMetrics }) => byService(nodeMetrics, ({ used }) => used.cpu),
  },
  natswarm_service_memory_bytes: {
    help: "Memory that a service's tasks use on this node, without reclaimable cache",
    of: ({ nodeMetrics }) => byService(nodeMetrics, ({ used }) => used.memory),
  },
  natswarm_service_measured_tasks: {
    help: "Number of tasks in a service's CPU and memory sums on this node",
    of: ({ nodeMetrics }) => byService(nodeMetrics, ({ tasks }) => tasks),
  },
  swarm_manager_leader: {
    help: 'Whether this manager is the leader',
    of: ({ manager }) => single(manager?.isLeader),
  },
  natswarm_leader_known: {
    help: 'Whether this manager has a leader; commands are rejected without one',
    of: ({ manager }) => single(manager?.hasLeader),
  },
  natswarm_leader_changes: {
    help: 'Number of leader changes since the swarm was created',
    of: ({ nodeMetrics, manager }) => single(manager && nodeMetrics.leaderChanges),
  },
  natswarm_bus_connections: {
    help: "Connections to this manager's bus: nodes, managers and clients",
    of: ({ nodeMetrics, manager }) => single(manager && nodeMetrics.busConnections),
  },
  natswarm_queue_length: {
    help: 'Queue length: commands and plans on the leader, and unacknowledged task status updates',
    of: ({ nodeMetrics }) => byLabel('queue', nodeMetrics.queues),
  },
  natswarm_state_index: {
    help: 'Index of the latest state log record on this manager',
    of: ({ state }) => single(state?.index),
  },
  swarm_manager_nodes: {
    help: 'Nodes by state',
    of: ({ state }) => byLabel('state', state?.nodes),
  },
  natswarm_managers: {
    help: 'Managers by reachability',
    of: ({ state }) => byLabel('reachability', state?.managers),
  },
  swarm_manager_tasks_total: {
    help: 'Tasks by state',
    of: ({ state }) => byLabel('state', state?.tasks),
  },
  swarm_manager_services_total: {
    help: 'Services',
    of: ({ state }) => single(state?.services),
  },
  natswarm_services_short: {
    help: 'Services with fewer running tasks than desired',
    of: ({ state }) => single(state?.shortServices),
  },
  natswarm_tasks_missing: {
    help: 'Desired tasks that are not running',
    of: ({ state }) => single(state?.missingTasks),
  },
  natswarm_service_updates: {
    help: 'Services with an unfinished update, by update state',
    of: ({ state }) => byLabel('state', state?.updates),
  },
  natswarm_troubles: {
    help: 'Services and nodes with problems, including this manager, by kind',
    of: ({ state }) => byLabel('kind', state?.problems),
  },
  natswarm_volume_bytes: {
    help: 'Size of each copy of a local volume; the active copy has the state live',
    of: ({ state }) => (state?.volumes ?? []).flatMap(volumeSizes),
  },
  natswarm_volume_last_backup_seconds: {
    help: 'When the last backup of a volume completed, as Unix time; 0 for never',
    of: ({ state }) =>
      (state?.volumes ?? []).map(({ ID, LastBackupAt }) => [
        LastBackupAt ? Date.parse(LastBackupAt) / 1_000 : 0,
        { volume: ID },
      ]),
  },
  natswarm_domain_expiry_seconds: {
    help: 'When the certificate of a domain expires, as Unix time; 0 without one. The label error has its current problem',
    of: ({ state }) =>
      (state?.domains ?? []).map(({ ID, ExpiresAt, Error: error = '' }) => [
        ExpiresAt ? Date.parse(ExpiresAt) / 1_000 : 0,
        // the CA's own text, in parentheses, differs between attempts
        { domain: ID, error: error.replace(/ \(.*/, '') },
      ]),
  },
  swarm_manager_networks_total: {
    help: 'Networks',
    of: ({ state }) => single(state?.networks),
  },
  swarm_manager_secrets_total: {
    help: 'Secrets',
    of: ({ state }) => single(state?.secrets),
  },
  swarm_manager_configs_total: {
    help: 'Configs',
    of: ({ state }) => single(state?.configs),
  },
};
