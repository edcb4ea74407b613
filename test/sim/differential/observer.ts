// Measures what a user can see: on the hosts, through the API, and of the jobs.

import type { Violation } from './oracle.ts';
import { fullName, specIn, versionOf } from './project.ts';
import { entriesOf, type Name, type Scenario } from './scenario.ts';
import type { Container, Swarm } from './swarm.ts';
import type { Job, Result } from './user.ts';
import { defectOf, type World } from './world.ts';

export interface ServiceReport {
  /** The version in its spec, which new containers would get. */
  readonly spec: string;
  readonly hasDefect: boolean;
  /** The versions of its working containers, sorted, and the values of their secrets. */
  readonly runs: readonly string[];
  readonly secrets: readonly string[];
  /** Its working containers on each host. */
  readonly spread: readonly number[];
  /** Containers that were replaced by the same version. */
  readonly replaced: number;
  /** Time without a working container. It is 0 if there was none before the step either. */
  readonly downS: number;
  /** A container runs on a host that lacks its volume or path. */
  readonly lacksData: boolean;
}

export interface JobReport {
  readonly dispatched: number;
  readonly succeeded: number;
  readonly unfinished: number;
  /** The longest time from a job's dispatch to its end, without its own run time. */
  readonly longestWaitS: number;
  /** The successful jobs on each host. */
  readonly spread: readonly number[];
}

/** What happened in one step, and in the earlier ones that it overlaps. */
export interface Report {
  /** The step's number. The first deploy is step 0. */
  readonly step: number;
  readonly results: readonly Result[];
  readonly services: Readonly<Partial<Record<Name, ServiceReport>>>;
  readonly jobs?: JobReport;
  readonly violations?: readonly Violation[];
  /** natswarm has crashed, or broken an invariant. No further report follows. */
  readonly crash?: string;
}

interface Placed extends Container {
  readonly host: number;
}

const releaseOf = ({ image, env, secrets }: Container): string =>
  versionOf(image, [...env, ...secrets]);

export class Observer {
  readonly #swarm: Swarm;
  readonly #world: World;
  readonly #stack: Scenario['stack'];
  readonly #mostReplicas = new Map<Name, number>();
  readonly #downS = new Map<string, number>();
  readonly #jobEnds = new Map<string, { readonly outcome: string; readonly at: number }>();
  #before: readonly Placed[] = [];

  constructor(swarm: Swarm, world: World, { stack }: Scenario) {
    this.#swarm = swarm;
    this.#world = world;
    this.#stack = stack;
  }

  /** Called each second. */
  sample(jobs: readonly Job[]): void {
    const up = new Set(this.#working().map(({ service }) => service));
    for (const [service, seconds] of this.#downS)
      if (!up.has(service)) this.#downS.set(service, seconds + 1);
    for (const { name } of this.unfinished(jobs)) {
      const outcome = this.#swarm.jobOutcome(name);
      if (outcome !== undefined) this.#jobEnds.set(name, { outcome, at: this.#swarm.now() });
    }
  }

  unfinished(jobs: readonly Job[]): readonly Job[] {
    return jobs.filter(({ name }) => !this.#jobEnds.has(name));
  }

  /** Reports on the time since the last call. */
  services(): Report['services'] {
    const working = this.#working();
    const reports = entriesOf(this.#stack).map(
      ([name]) => [name, this.#service(name, working)] as const,
    );
    this.#before = working;
    this.#downS.clear();
    for (const { service } of working) this.#downS.set(service, 0);
    return Object.fromEntries(reports);
  }

  jobs(jobs: readonly Job[]): JobReport {
    const succeeded = jobs.filter(({ name }) => this.#jobEnds.get(name)?.outcome === 'succeeded');
    const waitS = ({ name, runS, dispatchedAt }: Job): number =>
      Math.round(((this.#jobEnds.get(name)?.at ?? 0) - dispatchedAt) / 1_000 - runS);
    return {
      dispatched: jobs.length,
      succeeded: succeeded.length,
      unfinished: this.unfinished(jobs).length,
      longestWaitS: Math.max(0, ...succeeded.map(waitS)),
      spread: this.#spreadOf(succeeded.map(({ name }) => this.#world.placements.get(name)?.at(-1))),
    };
  }

  /** A container with a defect does not work, even while it runs. Jobs are judged by their ends instead. */
  #working(): readonly Placed[] {
    return this.#swarm.hosts
      .flatMap((one, host) => one.containers().map((container) => ({ ...container, host })))
      .filter((container) => !defectOf(container) && !this.#world.runS.has(container.service));
  }

  #service(name: Name, working: readonly Placed[]): ServiceReport {
    const service = fullName(name);
    const [before = [], now = []] = [this.#before, working].map((all) =>
      all.filter((one) => one.service === service),
    );
    const replacedIn = (some: readonly Placed[], others: readonly Placed[]): number =>
      some.filter(
        (one) =>
          !others.some(({ id }) => id === one.id) &&
          others.some((other) => releaseOf(other) === releaseOf(one)),
      ).length;
    const spec = specIn(this.#swarm, service)?.TaskTemplate.ContainerSpec;
    const homes = this.#homesOf(name);
    return {
      spec: spec ? versionOf(spec.Image, spec.Env) : 'none',
      hasDefect: defectOf({ args: spec?.Args ?? [] }) !== undefined,
      runs: now.map(({ image, env }) => versionOf(image, env)).sort(),
      secrets: now.flatMap(({ secrets }) => secrets.map((value) => atob(value))).sort(),
      spread: this.#spreadOf(now.map(({ host }) => host)),
      replaced: Math.min(replacedIn(before, now), replacedIn(now, before)),
      downS: this.#downS.get(service) ?? 0,
      lacksData: now.some(({ volumes, host }) => volumes.length > 0 && !homes.includes(host)),
    };
  }

  /** Returns the hosts with the service's data. Without a policy, each replica that it has ever had may have its own. */
  #homesOf(name: Name): readonly number[] {
    const replicas = specIn(this.#swarm, fullName(name))?.Mode.Replicated?.Replicas ?? 0;
    const most = Math.max(replicas, this.#mostReplicas.get(name) ?? 1);
    this.#mostReplicas.set(name, most);
    const hosts = [...new Set(this.#world.placements.get(fullName(name)))];
    return hosts.slice(0, this.#stack[name]?.volume ? 1 : most);
  }

  #spreadOf(hosts: readonly (number | undefined)[]): readonly number[] {
    return this.#swarm.hosts.map((_, index) => hosts.filter((host) => host === index).length);
  }
}
