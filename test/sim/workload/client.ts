import { isJob } from '../../../domain/model/mode.ts';
import type { Node, Service } from '../../../domain/model/objects.ts';
import type { ServiceMode } from '../../../domain/model/spec.ts';
import type { View } from '../../../domain/store/view.ts';
import type { AcknowledgedCheck, Asked, Outcome } from '../check/acknowledged.ts';
import { opLabel } from '../check/acknowledged.ts';
import { Violation } from '../check/violation.ts';
import type { CommandKind } from '../options.ts';
import type { Cluster } from '../world/cluster.ts';
import type { SimHost } from '../world/daemon.ts';
import type { SimBus } from '../../../simulation/network.ts';
import { SimProcess } from '../../../simulation/process.ts';
import { Random } from '../../../simulation/random.ts';
import { drawConnections, drawNetwork, pickNetwork } from './networks.ts';
import { overBus } from './outcome.ts';
import { drawImage, drawReplicas, drawService, type Wire, withOp, zones } from './specs.ts';

interface Command {
  readonly asked: Asked;
  readonly name: string;
  readonly body: object;
  /** Has to be refused. */
  readonly stale?: boolean;
}
const burstPauseMs = 5;
const idlePauseMs = 20_000;
const hurryPauseMs = 50;
/** Some commands are refused, and the faults take time. */
const hurry = 0.5;
const repeatMs = 1_000;

const overApi = async (host: SimHost | undefined, name: string, body: object): Promise<Outcome> =>
  (await host?.command(name, body)) ?? { kind: 'unknown', message: 'no manager' };

const outcomeText = (outcome: Outcome): string =>
  outcome.kind === 'acknowledged'
    ? `acknowledged at ${outcome.index}`
    : `${outcome.kind}: ${outcome.message}`;

/** Numbers commands across all clients. */
export class Counter {
  #last = 0;
  next(): number {
    return ++this.#last;
  }
}

/**
 * A user of the cluster: one command at a time, with pauses, through a manager's API or over the bus. It decides on what
 * that manager's store says now, so its versions are often behind.
 */
export class Client {
  readonly #cluster: Cluster;
  readonly #random: Random;
  /** Of its own, so that runs without networks are as they were. */
  readonly #networks: Random;
  /** The same: which commands have an idempotency key. */
  readonly #keys: Random;
  /** And which tasks are to move. */
  readonly #moves: Random;
  readonly #ops: Counter;
  readonly #check: AcknowledgedCheck;
  readonly #bus: SimBus;
  #stopped = false;

  constructor(cluster: Cluster, index: number, ops: Counter, check: AcknowledgedCheck) {
    this.#cluster = cluster;
    this.#random = new Random(cluster.options.seed, `client ${index}`);
    this.#networks = new Random(cluster.options.seed, `networks of client ${index}`);
    this.#keys = new Random(cluster.options.seed, `keys of client ${index}`);
    this.#moves = new Random(cluster.options.seed, `moves of client ${index}`);
    this.#ops = ops;
    this.#check = check;
    this.#bus = cluster.network.connect(new SimProcess(cluster.clock));
  }

  start(): void {
    const burst = this.#random.chance(this.#cluster.options.burstRate);
    const mean = burst ? burstPauseMs : this.#pauseMs();
    const pause = this.#random.spacing(mean);
    this.#cluster.clock.setTimeout(() => {
      if (!this.#stopped) void this.#turn().catch((error: unknown) => this.#cluster.fail(error));
    }, pause);
  }
  stop(): void {
    this.#stopped = true;
  }

  /** In a run with a goal the clients hurry as they must to reach it in time, and hardly go on when it is reached. */
  #pauseMs(): number {
    const { clock, options } = this.#cluster;
    const { commandEveryMs, safetyMs, clients, goals, burstRate } = options;
    if (goals.acknowledged === 0) return commandEveryMs;
    const toDo = goals.acknowledged - this.#check.acknowledged;
    const left = Math.max(0, safetyMs - clock.now());
    const even = (clients * left) / Math.max(1, toDo) / (1 - burstRate);
    return toDo <= 0 ? idlePauseMs : Math.max(hurryPauseMs, even * hurry);
  }

  async #turn(): Promise<void> {
    if (this.#random.chance(0.25)) await this.#look();
    const host = this.#host();
    const command = this.#draw(host?.manager?.view() ?? this.#cluster.view());
    if (command !== undefined) await this.#run(command, host);
    this.start();
  }

  /** A manager that runs: each of them serves. */
  #host(): SimHost | undefined {
    const running = this.#cluster.managers.filter(({ manager }) => manager !== undefined);
    return running.length === 0 ? undefined : this.#random.pick(running);
  }

  /** What is read shows everything that was acknowledged before, to whomever and by whichever manager. */
  async #look(): Promise<void> {
    const { newest } = this.#check;
    const host = this.#host();
    const index = (await host?.read())?.index;
    if (index !== undefined && index < newest && !this.#cluster.inDoubt)
      throw new Violation('stale', `${host?.id} showed ${index} after ${newest} was acknowledged`);
  }

  async #run({ asked, name, body, stale }: Command, host: SimHost | undefined): Promise<void> {
    const { op, what, kind } = asked;
    this.#cluster.trace('command', () => `${op} ${name} ${what} ${JSON.stringify(body)}`);
    this.#check.ask(asked);
    const isKeyed = stale !== true && this.#keys.chance(0.3);
    const sent = isKeyed ? { ...body, idempotencyKey: `command ${op}` } : body;
    const first = this.#random.chance(0.3)
      ? await overBus(this.#bus, name, sent)
      : await overApi(host, name, sent);
    const outcome = isKeyed ? await this.#repeat(first, name, sent) : first;
    this.#cluster.trace('outcome', () => `${op} ${outcomeText(outcome)}`);
    if (stale === true && outcome.kind === 'acknowledged')
      throw new Violation('stale', `command ${op} with an old version of the ${kind} was taken`);
    if (stale !== true) this.#check.answer(asked, outcome, this.#cluster.audit);
  }

  /** Sends a command with an idempotency key again while nobody knows what became of it. */
  async #repeat(first: Outcome, name: string, body: object): Promise<Outcome> {
    const { clock, managers } = this.#cluster;
    for (let tries = 0; first.kind === 'unknown' && tries < 5; tries++) {
      await new Promise<void>((resolve) => void clock.setTimeout(resolve, repeatMs));
      const again = await overApi(this.#keys.pick(managers), name, body);
      // A refusal says nothing: the first one was carried out, or is still on its way.
      if (again.kind === 'acknowledged') return again;
    }
    return first;
  }

  #draw(view: View): Command | undefined {
    const op = this.#ops.next();
    if (this.#cluster.options.networksMax > 0 && this.#networks.chance(0.1))
      return this.#network(view, op);
    const kind = this.#random.weighted<CommandKind>(this.#cluster.options.commands);
    if (kind === 'drain') return this.#drain(view, op);
    const name = `s${this.#random.int(1, this.#cluster.options.servicesMax)}`;
    const service = view.serviceByName(name);
    if (service === undefined || kind === 'create') return this.#create(view, name, op);
    if (this.#moves.chance(0.05)) return this.#move(view, service, op);
    if (kind === 'remove')
      return {
        asked: { op, kind: 'service', what: 'remove', id: service.id },
        name: 'service.remove',
        body: { id: service.id },
      };
    return this.#update(view, service, kind, op);
  }

  #network(view: View, op: number): Command | undefined {
    const { options } = this.#cluster;
    if (this.#networks.chance(0.6))
      return {
        asked: { op, kind: 'network', what: 'write', id: '' },
        name: 'network.create',
        body: drawNetwork(this.#networks, options, op),
      };
    const id = pickNetwork(this.#networks, view)?.id;
    if (id === undefined) return undefined;
    return {
      asked: { op, kind: 'network', what: 'remove', id },
      name: 'network.remove',
      body: { id },
    };
  }

  #drawn(view: View, name: string, mode?: Wire['Mode']): Wire {
    const { options } = this.#cluster;
    return {
      ...drawService(this.#random, options, name, mode),
      ...drawConnections(this.#networks, options, view),
    };
  }

  #create(view: View, name: string, op: number): Command {
    const spec = withOp(this.#drawn(view, name), op);
    return {
      asked: { op, kind: 'service', what: 'write', id: '' },
      name: 'service.create',
      body: { spec },
    };
  }

  /** Any tasks: what is best for a cluster is no matter here. */
  #move(view: View, { id }: Service, op: number): Command {
    const tasks = [...view.tasksOfService(id)].filter(() => this.#moves.chance(0.3));
    return {
      asked: { op, kind: 'service', what: 'move', id },
      name: 'service.move',
      body: { id, tasks: tasks.map((task) => task.id) },
    };
  }

  #update(view: View, service: Service, kind: CommandKind, op: number): Command {
    const { id, meta } = service;
    const oldest = meta.versionOfSpec ?? meta.version; // that an update may have seen
    const rollback = kind === 'rollback' && service.previousSpec !== undefined;
    const stale = kind === 'stale';
    return {
      asked: { op, kind: 'service', what: rollback ? 'rollback' : 'write', id },
      name: 'service.update',
      body: {
        id,
        version: stale ? oldest - 1 : oldest,
        spec: withOp(this.#changed(view, service, kind), op),
        ...(rollback && { rollback: 'previous' }),
      },
      ...(stale && { stale }),
    };
  }

  #changed(view: View, { spec }: Service, kind: CommandKind): Wire {
    const wire = spec as unknown as Wire;
    const task = wire.TaskTemplate;
    switch (kind) {
      case 'scale':
        return {
          ...wire,
          Mode: scaled(spec.Mode, drawReplicas(this.#random, this.#cluster.options)),
        };
      case 'force':
        return { ...wire, TaskTemplate: { ...task, ForceUpdate: task.ForceUpdate + 1 } };
      case 'update': {
        if (this.#random.chance(0.2)) {
          return this.#drawn(view, wire.Name, wire.Mode);
        }
        const ContainerSpec = {
          ...task.ContainerSpec,
          Image: drawImage(this.#random, isJob({ spec })),
        };
        return { ...wire, TaskTemplate: { ...task, ContainerSpec } };
      }
      case 'create':
      case 'label':
      case 'rollback':
      case 'remove':
      case 'drain':
      case 'stale':
        return wire;
    }
  }

  #drain(view: View, op: number): Command | undefined {
    const nodes: readonly Node[] = [...view.list('node')];
    if (nodes.length < 2) return undefined;
    const { id, meta, spec } = this.#random.pick(nodes);
    const Availability = this.#random.weighted({ active: 3, drain: 1, pause: 0.5 });
    const zone = this.#random.pick(zones);
    return {
      asked: { op, kind: 'node', what: 'write', id },
      name: 'node.update',
      body: {
        id,
        version: meta.version,
        spec: { ...spec, Availability, Labels: { zone, [opLabel]: String(op) } },
      },
    };
  }
}

/** As `docker service scale` does: a job is to have so many completions. */
function scaled(mode: ServiceMode, count: number): ServiceMode {
  if (mode.Replicated !== undefined) return { Replicated: { Replicas: count } };
  if (mode.ReplicatedJob === undefined) return mode;
  return { ReplicatedJob: { ...mode.ReplicatedJob, TotalCompletions: count } };
}
