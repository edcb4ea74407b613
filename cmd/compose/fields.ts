/** What becomes of a field of a compose file. */
export type Field =
  /** `docker stack deploy` applies it. */
  | 'deployed'
  /** `docker compose config` merges it into other fields. */
  | 'merged'
  /** Translated to a field or a label that services have. */
  | 'translated'
  /** Has no effect on containers in Compose either. */
  | 'idle'
  /** Left out. The text says what happens instead. */
  | { readonly instead: string };

interface Place {
  readonly deployed?: string;
  readonly merged?: string;
  readonly translated?: string;
  readonly idle?: string;
  readonly instead?: Readonly<Record<string, string>>;
}

const noLimit = 'services have no such limit; use mem_limit, cpus or pids_limit';
const noSetting = 'services have no such setting; the engine’s default applies';
const noGpu = 'services reserve no GPUs; allow the devices on the nodes and name them in devices';
const anyAddress = 'each task gets a free address; reach it by the name of its service';

/** The fields at each place. `*` stands for any name; lists count as their elements. A place that is missing here is taken whole. */
const places: Readonly<Record<string, Place>> = {
  '': {
    deployed: 'services networks volumes secrets configs',
    merged: 'name include',
    idle: 'version',
    instead: { models: 'services have no models' },
  },
  'services.*': {
    deployed:
      'cap_add cap_drop command configs credential_spec deploy dns dns_search entrypoint environment extra_hosts healthcheck hostname ' +
      'image init isolation labels logging networks ports read_only secrets stdin_open stop_grace_period ' +
      'stop_signal sysctls tty ulimits user volumes working_dir',
    merged: 'env_file extends label_file profiles',
    translated:
      'build container_name cpus depends_on devices links mem_limit mem_reservation network_mode pids_limit privileged restart scale shm_size tmpfs',
    // containers reach all ports of each other in networks, and names of services without links
    idle: 'attach develop expose',
    instead: {
      annotations: 'services have labels only',
      blkio_config: noLimit,
      cgroup: noSetting,
      cgroup_parent: noSetting,
      cpu_count: noLimit,
      cpu_percent: noLimit,
      cpu_period: noLimit,
      cpu_quota: noLimit,
      cpu_rt_period: noLimit,
      cpu_rt_runtime: noLimit,
      cpu_shares: noLimit,
      cpuset: noLimit,
      device_cgroup_rules: 'only the devices in devices are allowed',
      dns_opt: 'docker stack deploy has no options for DNS; the engine’s apply',
      domainname: 'give the whole name as hostname',
      external_links: 'reach other stacks through a common external network',
      gpus: noGpu,
      group_add: 'applied only when all managers are upgraded',
      ipc: noSetting,
      mac_address: 'each task gets an address of the network',
      mem_swappiness: noLimit,
      memswap_limit: noLimit,
      models: 'services have no models',
      oom_kill_disable: noSetting,
      oom_score_adj:
        'docker stack deploy leaves it out; set it with docker service update --oom-score-adj',
      pid: noSetting,
      platform: 'tasks run on nodes of the platforms that the image has',
      post_start: 'it does not run; make it part of the command',
      pre_stop: 'it does not run; handle stop_signal in the container',
      provider: 'services run containers only',
      pull_policy: 'nodes pull the image if they do not have it; see --resolve-image',
      pull_refresh_after: 'the image is resolved at each deploy; see --resolve-image',
      runtime: noSetting,
      security_opt: 'only no-new-privileges is applied; otherwise the engine’s defaults apply',
      storage_opt: noSetting,
      use_api_socket: 'mount /var/run/docker.sock instead',
      userns_mode: noSetting,
      uts: noSetting,
      volumes_from: 'name the volumes in volumes of both services',
    },
  },
  'services.*.deploy': {
    deployed:
      'mode endpoint_mode replicas labels rollback_config update_config resources restart_policy placement',
  },
  'services.*.deploy.resources': { deployed: 'limits reservations' },
  'services.*.deploy.resources.reservations': {
    deployed: 'cpus memory generic_resources',
    instead: { devices: noGpu },
  },
  'services.*.networks.*': {
    deployed: 'aliases driver_opts',
    instead: {
      interface_name: 'the interfaces are named by the engine',
      ipv4_address: anyAddress,
      ipv6_address: anyAddress,
      link_local_ips: anyAddress,
      mac_address: anyAddress,
      priority: 'the networks are connected in any order',
      gw_priority: 'the way out leads through the node’s own bridge',
    },
  },
  'services.*.ports': {
    deployed: 'mode target published protocol',
    translated: 'host_ip',
    idle: 'name app_protocol',
  },
  'services.*.volumes': {
    deployed: 'type source target read_only consistency bind volume tmpfs',
    instead: { image: 'the whole image is mounted' },
  },
  'services.*.volumes.bind': {
    deployed: 'propagation',
    translated: 'create_host_path',
    instead: {
      recursive: 'mounts below the folder are mounted too',
      selinux: 'label the folder on the nodes with chcon',
    },
  },
  'services.*.volumes.volume': {
    deployed: 'nocopy subpath',
    instead: { labels: 'give the labels to the volume in the volumes of the file' },
  },
  'services.*.volumes.tmpfs': {
    deployed: 'size',
    instead: { mode: 'every user can write there (1777)' },
  },
  'networks.*': {
    deployed: 'name driver driver_opts ipam external internal attachable labels',
    instead: {
      enable_ipv4: 'networks of services have IPv4',
      enable_ipv6: 'a network has IPv6 if its ipam has a subnet of IPv6',
    },
  },
  'networks.*.ipam': {
    deployed: 'driver config',
    instead: { options: 'docker stack deploy has no options for addresses' },
  },
  'networks.*.ipam.config': {
    deployed: 'subnet',
    instead: {
      ip_range: 'addresses come from the whole subnet',
      gateway: 'the gateway gets a free address of the subnet',
      aux_addresses: 'addresses come from the whole subnet',
    },
  },
  'volumes.*': { deployed: 'name driver driver_opts external labels' },
  'secrets.*': {
    deployed: 'name file external labels driver driver_opts template_driver',
    translated: 'environment',
  },
  'configs.*': {
    deployed: 'name file external labels template_driver',
    translated: 'content environment',
  },
};

const words = (text = ''): readonly string[] => text.split(' ').filter(Boolean);

const fieldsAt = ({ instead = {}, ...kinds }: Place): ReadonlyMap<string, Field> =>
  new Map<string, Field>([
    ...(['deployed', 'merged', 'translated', 'idle'] as const).flatMap((kind) =>
      words(kinds[kind]).map((name) => [name, kind] as const),
    ),
    ...Object.entries(instead).map(([name, text]) => [name, { instead: text }] as const),
  ]);

const table = new Map(Object.entries(places).map(([place, row]) => [place, fieldsAt(row)]));

/** The fields at a place such as `services.*.ports`; undefined for a place that is taken whole. */
export const fieldsOf = (place: string): ReadonlyMap<string, Field> | undefined => table.get(place);

/** Whether names that users choose follow: those of services, of networks. */
export const hasNames = (place: string): boolean => table.has(below(place, '*'));

export const below = (place: string, name: string): string =>
  place === '' ? name : `${place}.${name}`;
