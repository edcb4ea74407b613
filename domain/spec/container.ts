/** ContainerSpec: converts it to canonical form, and validates it as Swarm's manager does. */
import type { ContainerSpec, Healthcheck } from '../model/spec.ts';
import { compact } from '../common/compact.ts';
import type { TypeOf } from '../model/decode.ts';
import { checkReferences } from './dependency.ts';
import { expandContainer } from './expand.ts';
import { invalid, notSupportedYet } from './faults.ts';
import { checkImage } from './image.ts';
import { checkMounts, mountFrom } from './mounts.ts';
import type { containerType } from '../model/task-types.ts';

type Wire = TypeOf<typeof containerType>;

/** Normalizes the seccomp and AppArmor modes. Unknown modes silently become the default, as in Docker. */
function privilegesFrom(wire: Wire['Privileges']): Wire['Privileges'] {
  if (wire === undefined) return undefined;
  const { Seccomp, AppArmor } = wire;
  return compact({
    ...wire,
    Seccomp: Seccomp && { ...Seccomp, Mode: oneOf(Seccomp.Mode, ['unconfined', 'custom']) },
    AppArmor: AppArmor && { Mode: oneOf(AppArmor.Mode, ['disabled']) },
  });
}
const oneOf = (value: string, known: readonly string[]): string =>
  known.includes(value) ? value : 'default';

/** Truncates a health check's retries to a 32-bit integer, as Swarm does when it stores them. */
function healthcheckFrom(wire: Wire['Healthcheck']): Healthcheck | undefined {
  if (wire?.Retries === undefined) return wire;
  const Retries = wire.Retries | 0;
  return compact({ ...wire, Retries: Retries === 0 ? undefined : Retries });
}

export function containerFrom(wire: Wire): ContainerSpec {
  return compact({
    ...wire,
    Privileges: privilegesFrom(wire.Privileges),
    Mounts: wire.Mounts?.map(mountFrom),
    Healthcheck: healthcheckFrom(wire.Healthcheck),
    Isolation: oneOf(wire.Isolation.toLowerCase(), ['hyperv', 'process']),
  });
}

const leastHealthNs = 1e6;

function checkHealthcheck(health: Healthcheck | undefined): void {
  for (const field of ['Interval', 'Timeout', 'StartPeriod', 'StartInterval'] as const) {
    const ns = health?.[field] ?? 0;
    if (ns !== 0 && ns < leastHealthNs)
      throw invalid(`ContainerSpec: ${field} in HealthConfig cannot be less than 1ms`);
  }
  if ((health?.Retries ?? 0) < 0)
    throw invalid('ContainerSpec: Retries in HealthConfig cannot be negative');
}

function checkSupported(container: ContainerSpec): void {
  const credentials = container.Privileges?.['CredentialSpec'] ?? null;
  if (credentials !== null) throw notSupportedYet('credential specs (Windows) are');
}

/** Values for the trial expansion of templates; the same as Swarm's. */
const dummy = {
  Service: { ID: 'serviceid', Name: 'servicename', Labels: {} },
  Node: {
    ID: 'nodeid',
    Hostname: 'nodeHostname',
    Platform: { Architecture: 'architecture', OS: 'os' },
  },
  Task: { ID: '', Name: 'taskname', Slot: '1' },
} as const;

/** Reports whether a service may have this text as the value of a variable, which is so unless it is an invalid template. */
export function isExpandable(text: string): boolean {
  try {
    expandContainer({ Image: '', Env: [`=${text}`] }, dummy);
    return true;
  } catch {
    return false;
  }
}

export function checkContainer(container: ContainerSpec): void {
  checkSupported(container);
  checkReferences(container);
  const expanded = expandContainer(container, dummy);
  checkImage(container.Image);
  checkMounts(expanded.Mounts);
  checkHealthcheck(container.Healthcheck);
}
