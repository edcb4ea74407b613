/**
 * Decides whether a service's image could reach beyond its own container, to the node or to the whole swarm. Whoever chooses the image of
 * such a service is root, so the label `natswarm.ship` accepts it only with the value `unsafe`.
 *
 * The tables classify every field of a spec and every label of a service. Their types make a new one fail to compile until it has a row.
 */
import type { ContainerSpec, Labels, Mount, ServiceSpec, TaskSpec } from '../../model/spec.ts';
import type { Privileges } from '../../model/task-types.ts';
import { invalid } from '../../spec/faults.ts';
import type { knownLabels } from '../../spec/labels/known.ts';
import { itemsOf, labelOf } from '../../spec/labels/read.ts';
import { shipLabel, shipMarkOf, shipValues } from '../../spec/labels/ship.ts';
import { rootPermissionsIn } from './permissions.ts';

/** `safe` if no value of the field gives host access. Otherwise, a function that describes the access that a value gives. */
type Rule<Value> = 'safe' | ((value: Value) => readonly string[]);
type Rules<Fields> = { readonly [Name in keyof Fields]-?: Rule<NonNullable<Fields[Name]>> };

/** Returns the host access that a spec gives to its image, such as "a bind mount of /srv". The list is empty if there is none. */
export const hostAccessOf = (spec: ServiceSpec): readonly string[] => accessBy(serviceRules, spec);

/** Reports whether a `ship:` permission may replace the service's image. */
export function isShippable(spec: ServiceSpec): boolean {
  const mark = shipMarkOf(spec.Labels);
  return mark === 'unsafe' || (mark === 'true' && hostAccessOf(spec).length === 0);
}

/** Throws for an invalid value of the label `natswarm.ship`, and for the value `true` beside host access. */
export function checkShipLabel(spec: ServiceSpec): void {
  const value = labelOf(spec.Labels, shipLabel);
  if (value !== undefined && !shipValues.some((one) => one === value))
    throw invalid(`label ${shipLabel} must be true, unsafe or false`);
  const access = value === 'true' ? hostAccessOf(spec) : [];
  if (access.length > 0)
    throw invalid(
      `label ${shipLabel} would give keys control of the node, because the service has ${access.join(', ')}. Remove that, or set ${shipLabel}=unsafe to accept it`,
    );
}

function accessBy<Fields extends object>(rules: Rules<Fields>, fields: Fields): readonly string[] {
  return (Object.keys(rules) as (keyof Fields)[]).flatMap((name) => {
    const [rule, value] = [rules[name], fields[name]];
    return rule === 'safe' || value === undefined || value === null ? [] : rule(value);
  });
}

const when = (condition: boolean, access: string): readonly string[] => (condition ? [access] : []);

const serviceRules: Rules<ServiceSpec> = {
  Name: 'safe',
  Labels: (labels) => labelAccess(serviceLabelRules, labels),
  TaskTemplate: (task) => accessBy(taskRules, task),
  Mode: 'safe',
  UpdateConfig: 'safe',
  RollbackConfig: 'safe',
  EndpointSpec: 'safe',
  DeployedImage: 'safe',
};

const taskRules: Rules<TaskSpec> = {
  ContainerSpec: (container) => accessBy(containerRules, container),
  PluginSpec: () => ['an engine plugin'],
  Resources: 'safe',
  RestartPolicy: 'safe',
  Placement: 'safe',
  Networks: (networks) =>
    when(
      networks.some(({ Target }) => Target === 'host'),
      "the host's network",
    ),
  LogDriver: 'safe',
  ForceUpdate: 'safe',
  Runtime: 'safe',
  CopyOf: 'safe',
};

/** The capabilities that Docker grants by default. `NET_RAW` is left out, because it lets a task forge the HTTPS proxy's address. */
const defaultCapabilities: ReadonlySet<string> = new Set(
  'AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID SYS_CHROOT'.split(
    ' ',
  ),
);

const containerRules: Rules<ContainerSpec> = {
  Image: 'safe',
  Labels: (labels) => labelAccess(containerLabelRules, labels),
  Command: 'safe',
  Args: 'safe',
  Hostname: 'safe',
  Env: 'safe',
  Dir: 'safe',
  User: 'safe',
  Groups: 'safe',
  Privileges: (privileges) => accessBy(privilegeRules, privileges as Privileges),
  Init: 'safe',
  StopSignal: 'safe',
  TTY: 'safe',
  OpenStdin: 'safe',
  ReadOnly: 'safe',
  Mounts: (mounts) => mounts.flatMap(mountAccess),
  StopGracePeriod: 'safe',
  Healthcheck: 'safe',
  Hosts: 'safe',
  DNSConfig: 'safe',
  Secrets: 'safe',
  Configs: 'safe',
  Isolation: 'safe',
  // The engine accepts only the sysctls of the container's own namespaces.
  Sysctls: 'safe',
  CapabilityAdd: (added) =>
    added
      .filter((name) => !defaultCapabilities.has(name.toUpperCase().replace(/^CAP_/, '')))
      .map((name) => `the capability ${name}`),
  CapabilityDrop: 'safe',
  Ulimits: 'safe',
  OomScoreAdj: 'safe',
  PullOptions: 'safe',
  LocalImages: 'safe',
};

const privilegeRules: Rules<Privileges> = {
  CredentialSpec: 'safe',
  SELinuxContext: (context) => when(Object.values(context).some(Boolean), 'SELinux settings'),
  Seccomp: ({ Mode }) => when(Mode !== '' && Mode !== 'default', 'seccomp settings'),
  AppArmor: ({ Mode }) => when(Mode !== '' && Mode !== 'default', 'AppArmor settings'),
  NoNewPrivileges: 'safe',
};

/** The mounts that show none of the node's own files. A mount of any other type counts as a bind mount. */
const ownMountTypes: readonly Mount['Type'][] = ['volume', 'tmpfs', 'cluster'];

function mountAccess(mount: Mount): readonly string[] {
  const isOfHost = !ownMountTypes.includes(mount.Type);
  return isOfHost ? [`a bind mount of ${mount.Source}`] : accessBy(mountRules, mount);
}

const mountRules: Rules<Mount> = {
  Type: 'safe',
  Source: 'safe',
  Target: 'safe',
  ReadOnly: 'safe',
  BindOptions: 'safe',
  // With options, a volume can stand for any path or device of the node.
  VolumeOptions: ({ DriverConfig }) =>
    when(Object.keys(DriverConfig?.Options ?? {}).length > 0, 'a volume with driver options'),
  TmpfsOptions: 'safe',
};

/** `unsafe`: every value of the label gives host access, except `false`. A function decides by the value. */
type LabelRule = 'safe' | 'unsafe' | ((labels: Labels, name: string) => readonly string[]);
type LabelRules<Holder extends keyof typeof knownLabels> = Readonly<
  Record<(typeof knownLabels)[Holder][number], LabelRule>
>;

function labelAccess(
  rules: Readonly<Record<string, LabelRule>>,
  labels: Labels,
): readonly string[] {
  return Object.entries(rules).flatMap(([name, rule]) => {
    const value = labelOf(labels, name);
    if (rule === 'safe' || value === undefined) return [];
    return rule === 'unsafe' ? when(value !== 'false', `the label ${name}`) : rule(labels, name);
  });
}

const serviceLabelRules: LabelRules<'service'> = {
  'natswarm.client.allow': (labels, name) =>
    rootPermissionsIn(itemsOf(labels, name)).map((one) => `the root-equivalent permission ${one}`),
  // The service would get the connections of a program on the node, such as sshd.
  'natswarm.publish.take-over': 'unsafe',
  'natswarm.schedule': 'safe',
  'natswarm.schedule.timezone': 'safe',
  'natswarm.schedule.overlap': 'safe',
  'natswarm.job.timeout': 'safe',
  'natswarm.job.retain': 'safe',
  'natswarm.job.parameters': 'safe',
  'natswarm.job.concurrency': 'safe',
  'natswarm.job.template': 'safe',
  'natswarm.job.key': 'safe',
  'natswarm.update-window': 'safe',
  'natswarm.update-window.duration': 'safe',
  'natswarm.update-window.timezone': 'safe',
  'natswarm.update.canary': 'safe',
  'natswarm.update.canary.wait': 'safe',
  'natswarm.publish.snat': 'safe',
  'natswarm.publish.prefer-local': 'safe',
  'natswarm.publish.bind': 'safe',
  'natswarm.publish.bind-ports': 'safe',
  'natswarm.update.before': 'safe',
  'natswarm.update.check': 'safe',
  'natswarm.update.check.timeout': 'safe',
  'natswarm.scale.min': 'safe',
  'natswarm.scale.max': 'safe',
  'natswarm.scale.cpu': 'safe',
  'natswarm.scale.memory': 'safe',
  'natswarm.scale.url': 'safe',
  'natswarm.scale.target': 'safe',
  'natswarm.scale.metric': 'safe',
  'natswarm.scale.connections': 'safe',
  'natswarm.scale.idle': 'safe',
  'natswarm.placement': 'safe',
  'natswarm.priority': 'safe',
  'natswarm.start-after': 'safe',
  'natswarm.restart': 'safe',
  'natswarm.directories': 'safe',
  'natswarm.volumes': 'safe',
  'natswarm.volumes.with': 'safe',
  'natswarm.volumes.anonymous': 'safe',
  'natswarm.http.host': 'safe',
  'natswarm.http.port': 'safe',
  'natswarm.http.path': 'safe',
  'natswarm.http.certificate': 'safe',
  'natswarm.http.expose': 'safe',
  'natswarm.http.auth': 'safe',
  'natswarm.http.allow': 'safe',
  'natswarm.http.redirect-from': 'safe',
  'natswarm.http.hsts': 'safe',
  'natswarm.http.compress': 'safe',
  'natswarm.http.strip-prefix': 'safe',
  'natswarm.http.scheme': 'safe',
  'natswarm.http.sticky': 'safe',
  'natswarm.http.probe': 'safe',
  'natswarm.http.drain': 'safe',
  'natswarm.outage.grace': 'safe',
  'natswarm.quorum': 'safe',
  'natswarm.protect': 'safe',
  'natswarm.ship': 'safe',
  'natswarm.job.copy-of': 'safe',
};

const containerLabelRules: LabelRules<'container'> = {
  'natswarm.devices': 'unsafe',
  'natswarm.privileged': 'unsafe',
  'natswarm.security-opt': 'unsafe',
  // A sidecar has the network namespace of another service, which may be the host's.
  'natswarm.sidecar-of': 'unsafe',
  // The image's `VOLUME` instructions would choose paths in the containers of another service.
  'natswarm.volumes.shared': 'unsafe',
  // A backup job runs in the daemon.
  'natswarm.backup': 'unsafe',
  'natswarm.groups': 'safe',
  'natswarm.secrets.env': 'safe',
  'natswarm.no-new-privileges': 'safe',
  'natswarm.tmpfs': 'safe',
  'natswarm.publish.bind-host-ports': 'safe',
  'natswarm.volumes.from': 'safe',
  'natswarm.backup.keep': 'safe',
  'natswarm.backup.service': 'safe',
  'natswarm.backup.max-downtime': 'safe',
};
