// The rules that hold for every version, whatever the other side does. It reads the containers on the hosts, and the specs that the user
// has submitted.

import { FreeCapacity, type Server, type Shortage } from '../check/free-capacity.ts';
import { fullName, gibOf, type ShownSpec, specIn, versionOf } from './project.ts';
import { entriesOf, type Name, type Scenario, type Step } from './scenario.ts';
import type { Container, Swarm } from './swarm.ts';
import { defectOf, type World } from './world.ts';

export const rules = {
  lastReplica: 'a scale removes the last healthy replica',
  freeCapacity: 'a task waits for capacity that is free',
} as const;

export interface Violation {
  readonly rule: (typeof rules)[keyof typeof rules];
  readonly service: string;
}

interface Placed extends Container {
  readonly host: number;
}

/** A scale that nothing else disturbs. */
interface Scale {
  readonly name: Name;
  /** The service's working containers, when it last had any. */
  last: readonly Placed[];
  isLost?: boolean;
  /** How many containers the service had ever had at that time. */
  created: number;
}

/** By then, the leader has noticed an outage. */
const noticeS = 30;
/** A simulated container starts in less than a second, so a gap between two may be that short. */
const watchEveryMs = 100;

export class Oracle {
  readonly #swarm: Swarm;
  readonly #world: World;
  readonly #stack: Scenario['stack'];
  readonly #hasSmallSubnet: boolean;
  readonly #capacity = new FreeCapacity();
  readonly #waiting = new Set<string>();
  #scale: Scale | undefined;
  #isOverlapping = false;

  constructor(swarm: Swarm, world: World, { stack, subnet }: Scenario) {
    this.#swarm = swarm;
    this.#world = world;
    this.#stack = stack;
    this.#hasSmallSubnet = subnet !== undefined;
  }

  /** Called immediately before the user performs the step. */
  begin(step: Step): void {
    const mayFailMeanwhile = step.fault !== undefined && (step.fault.atS ?? 0) > -noticeS;
    const isAlone = !this.#isOverlapping && !mayFailMeanwhile;
    const isJudged = step.do === 'scale' && step.to > 0 && !this.#stack[step.name]?.volume;
    this.#scale = isAlone && isJudged ? { name: step.name, last: [], created: 0 } : undefined;
    this.#isOverlapping = true;
    if (this.#scale) this.#watch(this.#scale);
  }

  /** Returns the violations since the last call. Every step has ended by now. */
  violations(): readonly Violation[] {
    const lost = this.#scale && this.#hasLostLastReplica(this.#scale) ? [this.#scale.name] : [];
    const violations = [
      ...lost.map((name) => ({ rule: rules.lastReplica, service: fullName(name) })),
      ...[...this.#waiting].map((service) => ({ rule: rules.freeCapacity, service })),
    ];
    this.#waiting.clear();
    this.#scale = undefined;
    this.#isOverlapping = false;
    return violations;
  }

  #containers(): readonly Placed[] {
    return this.#swarm.hosts.flatMap((one, host) =>
      one.containers().map((container) => ({ ...container, host })),
    );
  }

  /** Follows the service until it has no working container, or the step has ended. */
  #watch(scale: Scale): void {
    if (scale !== this.#scale) return;
    const service = fullName(scale.name);
    const working = this.#containers().filter((one) => one.service === service && !defectOf(one));
    scale.isLost = working.length === 0 && scale.last.length > 0;
    if (working.length === 0) return;
    scale.last = working;
    scale.created = this.#world.placements.get(service)?.length ?? 0;
    this.#swarm.setTimeout(() => this.#watch(scale), watchEveryMs);
  }

  /** A scale may let a stalled update continue. That update then replaces an outdated container, and on its host if it has data. */
  #hasLostLastReplica({ name, last, isLost, created }: Scale): boolean {
    const spec = specIn(this.#swarm, fullName(name))?.TaskTemplate.ContainerSpec;
    if (!isLost || spec === undefined) return false;
    const wanted = versionOf(spec.Image, [...spec.Env, ...spec.Args]);
    // an update creates the new container before it stops the old one
    const later = this.#world.placements.get(fullName(name))?.slice(created - 1) ?? [];
    const wasUpdated = ({ image, env, args, volumes, host }: Placed): boolean =>
      versionOf(image, [...env, ...args]) !== wanted &&
      later.some((other) => other === host || volumes.length === 0);
    return !last.some(wasUpdated);
  }

  /** Looks for tasks that wait for free capacity. Called each second. */
  sample(): void {
    const containers = this.#containers();
    const specs = entriesOf(this.#stack).flatMap(([name]) => {
      const spec = specIn(this.#swarm, fullName(name));
      return spec ? [[name, spec] as const] : [];
    });
    const templates = specs.map(([, { TaskTemplate }]) => TaskTemplate);
    // A container that keeps failing has a reservation too, but is rarely seen. A task without an address is not scheduled.
    const isUnclear =
      !this.#world.isCalm() ||
      this.#hasSmallSubnet ||
      templates.some(({ ContainerSpec }) => defectOf({ args: ContainerSpec.Args }));
    const waiting = this.#capacity.sample(
      this.#swarm.now(),
      JSON.stringify(templates),
      isUnclear ? [] : this.#servers(containers),
      specs.flatMap(([name, spec]) => this.#shortageOf(name, spec, containers) ?? []),
    );
    for (const service of waiting) this.#waiting.add(service);
  }

  #servers(containers: readonly Placed[]): readonly Server[] {
    return this.#world.nodeIds.flatMap((id, host) => {
      const spec = this.#swarm.node(id)?.Spec as { Availability: string } | undefined;
      const usedGib = containers.reduce(
        (sum, one) => sum + (one.host === host ? gibOf(one) : 0),
        0,
      );
      const freeBytes = ((this.#world.memoryGib[host] ?? 0) - usedGib) * 2 ** 30;
      return spec?.Availability === 'active' ? { id, freeBytes } : [];
    });
  }

  #shortageOf(name: Name, spec: ShownSpec, containers: readonly Placed[]): Shortage | undefined {
    const { nodeIds, managers, placements } = this.#world;
    const { ContainerSpec, Placement = {} } = spec.TaskTemplate;
    const { Constraints = [], MaxReplicas = 0 } = Placement;
    const service = fullName(name);
    const own = containers.filter((one) => one.service === service);
    const count = (spec.Mode.Replicated?.Replicas ?? 0) - own.length;
    if (count <= 0) return undefined;
    const isAllowed = (id: string, host: number): boolean => {
      const facts = [`node.id==${id}`, `node.role==${host < managers ? 'manager' : 'worker'}`];
      const holds = (rule: string): boolean =>
        facts.includes(rule.replace('!=', '==')) !== rule.includes('!=');
      const replicas = own.filter((one) => one.host === host).length + count;
      return Constraints.every(holds) && replicas <= (MaxReplicas || Infinity);
    };
    const hosts = new Set(ContainerSpec.Mounts ? placements.get(service) : []);
    return {
      service,
      count,
      bytes: gibOf({ args: ContainerSpec.Args }) * 2 ** 30,
      allowed: this.#mayWaitForGate(name, containers) ? [] : nodeIds.filter(isAllowed),
      // whether a replica follows its data to a new node ID is no question of capacity
      homes: [...hosts].map((host) => this.#swarm.hosts[host]?.id ?? ''),
    };
  }

  /** Whether the service's new tasks may wait for canaries, a pre-update job, or the service that they start after. */
  #mayWaitForGate(name: Name, containers: readonly Placed[]): boolean {
    const { canaryS, after } = this.#stack[name] ?? {};
    const hasJob = name === 'web' && this.#stack.migrate !== undefined;
    const lacksDependency =
      after !== undefined && containers.every(({ service }) => service !== fullName(after));
    return canaryS !== undefined || hasJob || lacksDependency;
  }
}
