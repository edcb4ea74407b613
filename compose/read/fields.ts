/** How a deploy treats a field of a Compose file. */
export type Field =
  /** `docker stack deploy` applies it. */
  | 'deployed'
  /** `docker compose config` merges it into other fields. */
  | 'merged'
  /** Translated to a field or a label that services have. */
  | 'translated'
  /** Has no effect on containers in Compose either. */
  | 'idle'
  /** Left out. The text says what happens instead. A `remark` needs no action from the user. */
  | { readonly instead: string; readonly kind?: 'remark' };

/** The fields of one section of a Compose file, grouped by their treatment. The strings are space-separated lists of field names. */
interface Place {
  readonly deployed?: string;
  readonly merged?: string;
  readonly translated?: string;
  readonly idle?: string;
  /** Ignored fields that get a warning, each with its text. */
  readonly instead?: Readonly<Record<string, string>>;
  /** Ignored fields that need no action, each with its explanation. */
  readonly remarks?: Readonly<Record<string, string>>;
}

const noLimit = 'ignored; use mem_limit, cpus or pids_limit to limit resources';
const noSetting = 'ignored; the Docker Engine default applies';
const noGpu = 'ignored; to use a GPU, allow its devices on the nodes and list them under "devices"';
const anyAddress =
  'ignored; addresses are assigned dynamically, so connect by service name. A setting that needs the address, such as "dns", will not reach the service';

/**
 * The fields of each section, by the section's path. `*` stands for any name. The path of a list, such as `services.*.ports`, describes
 * each of its elements. A section that is not listed here is passed to `docker stack deploy` unchanged.
 */
const places: Readonly<Record<string, Place>> = {
  '': {
    deployed: 'services networks volumes secrets configs',
    merged: 'name include',
    idle: 'version',
    instead: { models: 'ignored; models are not supported' },
  },
  'services.*': {
    deployed:
      'cap_add cap_drop command configs credential_spec deploy dns dns_search entrypoint environment extra_hosts healthcheck hostname ' +
      'image init isolation labels logging networks ports read_only secrets stdin_open stop_grace_period ' +
      'stop_signal sysctls tty ulimits user volumes working_dir',
    merged: 'env_file extends label_file profiles',
    translated:
      'build container_name cpus depends_on devices group_add links mem_limit mem_reservation network_mode pids_limit privileged restart scale security_opt shm_size tmpfs volumes_from',
    // `expose` has no effect, because containers on a network reach all of each other's ports.
    idle: 'attach develop expose',
    instead: {
      annotations: 'ignored; use labels instead',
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
      device_cgroup_rules: 'ignored; only devices listed under "devices" are accessible',
      dns_opt: 'ignored; the Docker Engine’s DNS options apply',
      domainname: 'ignored; set hostname to the fully qualified name instead',
      external_links: 'ignored; connect stacks through a shared external network',
      gpus: noGpu,
      ipc: noSetting,
      mac_address: 'ignored; MAC addresses are assigned automatically',
      mem_swappiness: noLimit,
      memswap_limit: noLimit,
      models: 'ignored; models are not supported',
      oom_kill_disable: noSetting,
      oom_score_adj: 'ignored; set it with docker service update --oom-score-adj',
      pid: noSetting,
      platform: 'ignored; tasks can run on any platform that the image supports',
      post_start:
        'ignored, so these commands never run; move them into the container’s command or entrypoint',
      pre_start:
        'ignored, so the service starts without these steps; make each step a service, and depend on it with "condition: service_completed_successfully"',
      pre_stop:
        'ignored, so the service stops without these commands; handle stop_signal in the container instead',
      provider: 'ignored; provider services are not supported',
      runtime: noSetting,
      storage_opt: noSetting,
      use_api_socket: 'ignored; mount /var/run/docker.sock instead',
      userns_mode: noSetting,
      uts: noSetting,
    },
    remarks: {
      pull_policy: 'ignored; nodes pull missing images (see --resolve-image)',
      pull_refresh_after: 'ignored; the image is resolved on every deploy (see --resolve-image)',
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
      interface_name: 'ignored; the Docker Engine assigns interface names',
      ipv4_address: anyAddress,
      ipv6_address: anyAddress,
      link_local_ips: anyAddress,
      mac_address: anyAddress,
      priority: 'ignored; networks are attached in no particular order',
      gw_priority: 'ignored; outbound traffic uses the node’s gateway bridge',
    },
  },
  'services.*.ports': {
    deployed: 'mode target published protocol',
    translated: 'host_ip',
    idle: 'name app_protocol',
  },
  'services.*.volumes': {
    deployed: 'type source target read_only consistency bind volume tmpfs',
    instead: { image: 'ignored; the whole image is mounted' },
  },
  'services.*.volumes.bind': {
    deployed: 'propagation',
    translated: 'create_host_path selinux',
    instead: { recursive: 'ignored; submounts are always included' },
  },
  'services.*.volumes.volume': {
    deployed: 'nocopy subpath',
    instead: { labels: 'ignored; set labels in the top-level "volumes" section' },
  },
  'services.*.volumes.tmpfs': { deployed: 'size', translated: 'mode' },
  'networks.*': {
    deployed: 'name driver driver_opts ipam external internal attachable labels',
    instead: {
      enable_ipv4: 'ignored; IPv4 is always enabled',
      enable_ipv6: 'ignored; add an IPv6 subnet under "ipam" to enable IPv6',
    },
  },
  'networks.*.ipam': {
    deployed: 'driver config',
    instead: { options: 'ignored; IPAM options are not supported' },
  },
  'networks.*.ipam.config': {
    deployed: 'subnet',
    instead: {
      ip_range: 'ignored; addresses are allocated from the whole subnet',
      gateway: 'ignored; the gateway address is assigned automatically',
      aux_addresses: 'ignored; addresses are allocated from the whole subnet',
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

const fieldsAt = ({ instead = {}, remarks = {}, ...kinds }: Place): ReadonlyMap<string, Field> =>
  new Map<string, Field>([
    ...(['deployed', 'merged', 'translated', 'idle'] as const).flatMap((kind) =>
      words(kinds[kind]).map((name) => [name, kind] as const),
    ),
    ...Object.entries(instead).map(([name, text]) => [name, { instead: text }] as const),
    ...Object.entries(remarks).map(
      ([name, text]) => [name, { instead: text, kind: 'remark' }] as const,
    ),
  ]);

const table = new Map(Object.entries(places).map(([place, row]) => [place, fieldsAt(row)]));

/** Returns the fields of a section such as `services.*.ports`, or undefined if the section is passed on whole. */
export const fieldsOf = (place: string): ReadonlyMap<string, Field> | undefined => table.get(place);

/** Reports whether the section's keys are user-chosen names, such as those of services or networks. */
export const hasNames = (place: string): boolean => table.has(childPath(place, '*'));

export const childPath = (place: string, name: string): string =>
  place === '' ? name : `${place}.${name}`;
