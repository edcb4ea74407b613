// The hosts, the registry and the applications. They behave the same for both versions, because only the scenario decides what they do.

import { fullName } from './project.ts';
import type { Defect, Fault, Scenario } from './scenario.ts';
import type { Behaviour, Container, Host, Surroundings, Swarm } from './swarm.ts';

const defects: Readonly<Record<Defect, Behaviour>> = {
  crashing: { exit: { afterMs: 1_000, code: 1 } },
  late: { exit: { afterMs: 20_000, code: 1 } },
  broken: { broken: 'exec format error' },
  command: { broken: 'executable file not found' },
  unhealthy: { health: 'unhealthy' },
  missing: {},
};
const migrationS = 3;
const onceS = 2;
/** An outage that would take the managers' quorum for good ends after this time instead. */
const quorumLossS = 30;
/** Restarts back off during a fault, so its effects outlast it. */
const recoveryMs = 60_000;

export const defectOf = ({ args: [first = ''] }: Pick<Container, 'args'>): Behaviour | undefined =>
  defects[first as Defect];

export class World implements Surroundings {
  readonly seed: number;
  readonly managers: number;
  readonly memoryGib: readonly number[];
  /** How long each job runs, by its service's name. */
  readonly runS = new Map([[fullName('migrate'), migrationS]]);
  /** The hosts on which each service's containers were created, in order. */
  readonly placements = new Map<string, number[]>();
  /** The present node ID of each host. */
  readonly nodeIds: string[] = [];
  /** The running faults of `create` and `pull`, by kind and host: when each ends, or `once`. */
  readonly #failing = new Map<string, number | 'once'>();
  readonly #pulled = new Set<string>();
  readonly #lostManagers = new Set<number>();
  #now = (): number => 0;
  /** When the last fault ends. */
  #faultyUntil = -Infinity;

  constructor({ memoryGib, managers }: Scenario, seed: number) {
    this.seed = seed;
    this.managers = managers ?? 1;
    this.memoryGib = memoryGib;
  }

  hasImage(host: number, image: string): boolean {
    const key = `${host} ${image}`;
    if (!this.#pulled.has(key) && !image.includes(':missing') && !this.#fails('pull', host))
      this.#pulled.add(key);
    return this.#pulled.has(key);
  }

  refusesContainer(host: number): boolean {
    return this.#fails('create', host);
  }

  behaviourOf(host: number, container: Container): Behaviour {
    const { service, args } = container;
    const runS = this.runS.get(service);
    this.placements.set(service, [...(this.placements.get(service) ?? []), host]);
    return (
      defectOf(container) ?? {
        ...(args.includes('healthy') && { health: 'healthy' }),
        ...(runS !== undefined && { exit: { afterMs: runS * 1_000, code: 0 } }),
      }
    );
  }

  inflict(swarm: Swarm, { kind, on, lasts }: Fault): void {
    this.#now = () => swarm.now();
    const endsAt = typeof lasts === 'number' ? swarm.now() + lasts * 1_000 : Infinity;
    this.#faultyUntil = Math.max(this.#faultyUntil, endsAt);
    for (const host of targetsOf(swarm, on)) {
      const index = swarm.hosts.indexOf(host);
      if (kind === 'create' || kind === 'pull') {
        const until =
          lasts === 'once' ? lasts : lasts === 'ever' ? Infinity : swarm.now() + lasts * 1_000;
        this.#failing.set(`${kind} ${index}`, until);
        continue;
      }
      const action = {
        power: 'powerOff',
        daemon: 'killDaemon',
        engineStops: 'stopEngine',
        engineHangs: 'hangEngine',
      } as const;
      host[action[kind]]();
      if (lasts === 'ever' && this.#mayLose(index)) continue;
      const seconds = lasts === 'ever' ? quorumLossS : lasts === 'once' ? onceS : lasts;
      swarm.setTimeout(() => host.repair(), seconds * 1_000);
    }
  }

  repair({ hosts }: Swarm): void {
    this.#faultyUntil = Math.min(this.#faultyUntil, this.#now());
    this.#failing.clear();
    this.#lostManagers.clear();
    for (const host of hosts) host.repair();
  }

  /** Whether every host has worked for a while. */
  isCalm(): boolean {
    return this.#now() > this.#faultyUntil + recoveryMs;
  }

  /** Records the loss of a manager, unless the others would be no majority. */
  #mayLose(host: number): boolean {
    if (host >= this.managers) return true;
    const keepsQuorum = 2 * new Set([...this.#lostManagers, host]).size < this.managers;
    if (keepsQuorum) this.#lostManagers.add(host);
    return keepsQuorum;
  }

  #fails(kind: 'create' | 'pull', host: number): boolean {
    const key = `${kind} ${host}`;
    const until = this.#failing.get(key) ?? 0;
    if (until !== 'once') return this.#now() < until;
    // One attempt may make several calls in the same instant.
    this.#failing.set(key, this.#now() + 1);
    return true;
  }
}

/** Workers come last, and are preferred. A service without a container stands for the last host. */
export function targetsOf({ hosts }: Swarm, on: Fault['on']): readonly Host[] {
  if (on === 'all') return hosts;
  if (typeof on === 'number') return hosts.slice(on, on + 1);
  const matches = (host: Host): boolean =>
    on === 'leader'
      ? host.isLeader()
      : host.containers().some(({ service }) => service.startsWith(fullName(on)));
  const host = hosts.findLast(matches);
  return host ? [host] : hosts.slice(-1);
}
