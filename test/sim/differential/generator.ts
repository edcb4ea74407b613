// Draws scenarios. Differences show where resources are tight and faults hit the middle of a step, so small stacks are enough.

import { Random } from '../../../simulation/random.ts';
import { range } from '../../support/tier.ts';
import { capacityScenario, dataScenario } from './replica-generator.ts';
import {
  type Action,
  appNames,
  type ByName,
  type Deploy,
  type Edit,
  entriesOf,
  type Fault,
  type Name,
  type Placement,
  type Scenario,
  type ServiceShape,
  type Step,
} from './scenario.ts';

const editWeights: Readonly<Record<Edit, number>> = {
  image: 12,
  env: 2,
  absent: 1,
  crashing: 1.5,
  late: 1,
  broken: 1,
  command: 1,
  unhealthy: 1,
  missing: 2,
};

/** Of five consecutive seeds, one is about replicas with data, and one about reservations. */
export function scenarioOf(seed: number): Scenario {
  if (seed % 5 === 2) return dataScenario(new Random(seed, 'data'));
  if (seed % 5 === 3) return capacityScenario(new Random(seed, 'capacity'));
  return new Generator(seed).scenario();
}

class Generator {
  readonly #random: Random;
  /** The scenario is mostly about a template's jobs, rather than about releases. */
  readonly #isBatch: boolean;
  readonly #sharesNetwork: boolean;
  readonly #memoryGib: readonly number[];
  readonly #stack: ByName<ServiceShape>;
  readonly #steps: Step[] = [];

  constructor(seed: number) {
    this.#random = new Random(seed, 'differential');
    this.#isBatch = this.#random.chance(0.4);
    this.#sharesNetwork = this.#random.chance(0.4);
    const sizes = this.#random.chance(this.#isBatch ? 0.75 : 0.45) ? [2, 2, 4, 16] : [4];
    const hosts = this.#random.pick([2, 2, 3, 3, 3, 3, 4, 5]);
    this.#memoryGib = range(0, hosts).map(() => this.#random.pick(sizes));
    const apps = appNames.slice(0, this.#isBatch ? 1 : this.#random.pick([1, 2, 2, 2, 3]));
    this.#stack = {
      ...Object.fromEntries(apps.map((name) => [name, this.#app(name)])),
      ...this.#maybe(this.#isBatch ? 0.45 : 0.2, 'migrate', [this.#placement(0)]),
      ...this.#maybe(this.#isBatch ? 1 : 0.15, 'render', [this.#template()]),
    };
  }

  scenario(): Scenario {
    const steps = this.#steps;
    const startsBroken = this.#random.chance(this.#isBatch ? 0.1 : 0.4);
    for (let left = this.#random.pick([1, 2, 3, 3, 4, 5]); left > 0; left--) {
      const action = this.#action();
      const fault = startsBroken && steps.length === 0 ? this.#incident() : this.#fault(action);
      const overlap = action.do === 'dispatch' ? 0.45 : action.do === 'deploy' ? 0.15 : 0;
      steps.push({
        ...action,
        ...(fault && { fault }),
        ...(left > 1 && this.#maybe(overlap, 'nextInS', [0, 1, 3, 10])),
      });
    }
    const lastJobs = steps.findLast((step) => step.do === 'dispatch');
    if (lastJobs?.nextInS !== undefined) steps.push({ do: 'dispatch', jobs: 0, runS: 0 });
    return {
      memoryGib: this.#memoryGib,
      ...(this.#memoryGib.length > 2 && this.#maybe(0.15, 'managers', [3])),
      ...this.#maybe(this.#sharesNetwork ? 0.8 : 0, 'subnet', ['10.9.0.0/28', '10.9.0.0/27']),
      stack: this.#stack,
      steps,
    };
  }

  /** Returns, with this probability, an object with one of the values, and otherwise an empty one. */
  #maybe<K extends string, const V>(
    chance: number,
    key: K,
    values: readonly V[],
  ): { [P in K]?: V } {
    return this.#random.chance(chance)
      ? ({ [key]: this.#random.pick(values) } as Record<K, V>)
      : {};
  }

  #otherHost(): number {
    return this.#random.int(1, this.#memoryGib.length - 1);
  }

  #name(): Name {
    return this.#random.pick(entriesOf(this.#stack))[0];
  }

  #where(): Placement {
    const host = this.#otherHost();
    const places: Placement[] = [
      { on: 'worker' },
      { on: 'manager' },
      { on: host },
      { on: host },
      { notOn: host },
    ];
    return this.#random.chance(0.4) ? this.#random.pick(places) : {};
  }

  /** A reservation fits on the largest host, but often on no other. */
  #placement(reserves: number): Placement {
    const sizes = [0.5, 1, 1.5, 3, 3].filter((gib) => gib <= Math.max(...this.#memoryGib));
    return {
      ...this.#where(),
      ...this.#maybe(reserves, 'gib', sizes),
      ...this.#maybe(this.#sharesNetwork ? 0.9 : 0, 'net', [true]),
    };
  }

  #app(name: Name): ServiceShape {
    const hasVolume = this.#random.chance(name === 'web' ? 0.1 : 0.25);
    const scale: ServiceShape = this.#random.chance(0.3)
      ? { replicas: 'global' }
      : { replicas: this.#random.pick([1, 1, 2, 2, 3, 4]), ...this.#maybe(0.2, 'perNode', [1, 2]) };
    return {
      ...(hasVolume ? { volume: true } : scale),
      ...this.#placement(0.35),
      ...this.#maybe(0.3, 'order', ['start-first']),
      ...this.#maybe(0.25, 'onFailure', ['rollback', 'continue']),
      ...this.#maybe(0.2, 'parallel', [0, 2]),
      ...this.#maybe(name === 'web' ? 0.15 : 0, 'after', ['api']),
      ...this.#maybe(0.3, 'health', [true]),
      ...this.#maybe(0.25, 'secret', [true]),
      ...this.#maybe(0.12, 'canaryS', [10, 30]),
    };
  }

  #template(): ServiceShape {
    return {
      ...this.#placement(0.65),
      ...this.#maybe(0.1, 'perNode', [1, 2]),
      ...this.#maybe(0.9, 'concurrency', [2, 4, 8, 30, 30]),
      ...this.#maybe(0.3, 'attempts', [1, 3]),
      ...this.#maybe(0.15, 'timeout', ['2m', '10m']),
    };
  }

  /** Returns the host that a service needs, or else the one that runs it when the fault begins. */
  #hostOf(name: Name): Fault['on'] {
    const { on } = this.#stack[name] ?? {};
    return typeof on === 'number' ? on : name;
  }

  /** A host is lost before the step begins, and stays so. It is the only host of a service, if there is one. */
  #incident(): Fault {
    const placed = entriesOf(this.#stack).filter(
      ([, { on, volume }]) => volume ?? (on !== undefined && on !== 'manager'),
    );
    const name = placed.length > 0 ? this.#random.pick(placed)[0] : this.#name();
    return {
      kind: 'power',
      on: this.#hostOf(name),
      lasts: 'ever',
      atS: this.#random.pick([-100, -100, -30]),
    };
  }

  /** Most faults hit what the action needs: the hosts of its services, the registry for a deploy, and the engine for jobs. */
  #fault(action: Action): Fault | undefined {
    const random = this.#random;
    if (action.do === 'repair' || (action.do !== 'wait' && random.chance(0.45))) return undefined;
    const kind = random.weighted({
      power: 3,
      daemon: 1,
      engineStops: 1,
      engineHangs: 1,
      create: action.do === 'dispatch' ? 8 : 2,
      pull: action.do === 'deploy' ? 6 : 2,
    });
    const [edited] = action.do === 'deploy' ? entriesOf(action.edits) : [];
    const largest = this.#memoryGib.lastIndexOf(Math.max(...this.#memoryGib));
    const targets = [this.#otherHost(), largest, this.#hostOf(edited?.[0] ?? this.#name())];
    if (kind === 'create' || kind === 'pull')
      return {
        kind,
        on: random.pick([...targets, 'all']),
        lasts: random.pick([kind === 'pull' ? 5 : 'once', 'once', 5, 5, 30, 'ever']),
        ...this.#maybe(0.2, 'atS', [1, 3, 15]),
      };
    return {
      kind,
      on: random.pick([...targets, 'leader']),
      lasts: random.pick([5, 30, 120, 'ever']),
      ...this.#maybe(0.7, 'atS', [-30, 1, 3, 15]),
    };
  }

  #deploy(): Deploy {
    const edited = this.#name();
    const edits = entriesOf(this.#stack)
      .filter(([name]) => name === edited || this.#random.chance(0.25))
      .map(([name]) => [name, this.#random.weighted(editWeights)] as const);
    const isOverlapping = this.#steps.at(-1)?.nextInS !== undefined;
    return {
      do: 'deploy',
      ...this.#maybe(0.9, 'edits', [Object.fromEntries(edits)]),
      ...this.#maybe(0.1, 'set', [{ [edited]: this.#placement(0.5) }]),
      ...this.#maybe(0.15, 'newSecret', [true]),
      ...this.#maybe(0.2, 'keepsDefects', [true]),
      ...this.#maybe(0.6, 'undo', ['flag', 'flag', 'script']),
      ...this.#maybe(isOverlapping ? 0.5 : 0, 'replace', [true]),
    };
  }

  #action(): Action {
    const random = this.#random;
    const last = this.#steps.at(-1);
    const interrupts = last?.do === 'deploy' && last.nextInS !== undefined;
    const kind = random.weighted({
      deploy: 6,
      rollback: last?.do === 'deploy' ? 2.5 : 0.3,
      dispatch: this.#stack.render ? (this.#isBatch ? 8 : 3) : 0,
      scale: interrupts ? 2 : 0.7,
      remove: interrupts ? 3 : 0.2,
      drain: 0.4,
      rotateSecret: entriesOf(this.#stack).some(([, { secret }]) => secret) ? 1 : 0,
      repair: this.#steps.some(({ fault }) => fault?.lasts === 'ever') ? 1 : 0,
      wait: 0.5,
    });
    if (kind === 'deploy') return this.#deploy();
    if (kind === 'scale') return { do: kind, name: this.#name(), to: random.pick([0, 1, 2, 5]) };
    if (kind === 'remove') return { do: kind, name: this.#name() };
    if (kind === 'drain') return { do: kind, host: this.#otherHost() };
    if (kind !== 'dispatch') return { do: kind };
    return random.chance(0.15)
      ? { do: kind, jobs: 1, runS: 600 }
      : {
          do: kind,
          jobs: random.pick([1, 3, 6, 12, 24, 24]),
          runS: random.pick([1, 5, 20, 20, 60]),
        };
  }
}
