import { subjects } from '../../bus/subjects.ts';
import { newestLevel } from '../../domain/store/format/levels.ts';
import type { Random } from '../../simulation/random.ts';
import { fabric, type Other, stolen, watched, watchedAlias } from './others.ts';

const textLengthMax = 5_000;
const depthMax = 4;
const garbageBytesMax = 2_000;
const nestedMax = 100_000;
/** Over the limit of a message. */
const bodyBytesMax = 5 * 2 ** 20;

/** Ways that a node may say it has: all there are, and as many small ones as are read. */
const ranges = [
  ['0.0.0.0/0', '10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16'],
  Array.from({ length: 256 }, (_, i) => `10.${i}.0.0/16`),
  ['10.0.0.0/99', '..', '::/0'],
] as const;
const nobody: Other = {
  id: 'nobody',
  hostname: 'mallory',
  addr: '192.0.2.1',
  wireguardKey: Buffer.alloc(32, 7).toString('base64'),
  scaledId: 'nothing',
};
const command = { spec: { Name: stolen, TaskTemplate: { ContainerSpec: { Image: 'none' } } } };

/** Messages of a node: valid, nearly valid, and not at all. */
export class Nonsense {
  readonly #random: Random;
  readonly #others: readonly Other[];

  /** @param others whose names and addresses it takes */
  constructor(random: Random, others: readonly Other[] = []) {
    this.#random = random;
    this.#others = [nobody, ...others];
  }

  readonly hello = (): object => {
    const other = (): Other => this.#random.pick(this.#others);
    return {
      session: 's',
      // one that is too old gets no place on a network
      featureLevel: newestLevel,
      description: {
        hostname: other().hostname,
        addr: other().addr,
        dataAddr: other().addr,
        // without one of its own it gets no place on an encrypted network
        wireguardKey: this.#random.pick([nobody, other()]).wireguardKey,
        ranges: this.#random.pick<readonly string[]>(ranges),
        platform: { architecture: 'x86_64', os: 'linux' },
        resources: { nanoCpus: 1e9, memoryBytes: 1e9, generic: [] },
        csi: [{ PluginName: 'csi', NodeID: other().id }],
        engine: { version: '28.0.0', labels: { a: 'b' }, plugins: [{ type: 'Log', name: 'x' }] },
      },
    };
  };

  /** @param taskId of a task that it has */
  readonly status = (taskId = this.#random.id()): object => {
    const container = { id: this.name(), pid: 1, exitCode: 0 };
    const status = { state: 'running', at: Date.now(), message: 'm', container };
    return { session: 's', updates: [{ taskId, status }] };
  };

  /** Connections that nobody has, and clients that do not wait. */
  readonly usage = (): object => {
    const { scaledId } = this.#random.pick(this.#others);
    const open = this.#random.pick([0, 1e9, Number.MAX_SAFE_INTEGER, 1e300]);
    return {
      tasks: [{ id: this.#random.id(), cpu: 1e9, memory: 1, load: 1e300 }],
      connections: [{ id: scaledId, open }],
      held: [scaledId],
    };
  };

  readonly attach = (): object => ({
    networks: [fabric],
    names: [this.#random.pick(['mallory', 'mallory', this.name()])],
    addresses: this.#random.pick<readonly string[]>([
      [],
      [],
      [],
      ['10.0.1.200'],
      ['10.0.1.1'],
      ['10.0.1.2'],
      ['10.0.1.300'],
      Array.from({ length: 1_000 }, (_, i) => `10.0.1.${i % 256}`),
    ]),
  });

  /** What leads to others, or nowhere. */
  name(): string {
    const { id, hostname } = this.#random.pick(this.#others);
    const names = [watched, `tasks.${watched}`, `${watched}.1`, watchedAlias, id, hostname];
    return this.#random.pick([...names, '..', '../..', '*', '>', '']);
  }

  /** A subject that others only may write to, for the answer to a question; and an answer that would be a command there. */
  power(): string {
    const { id } = this.#random.pick(this.#others);
    return this.#random.pick([
      subjects.command('service.create'),
      subjects.command('service.load'),
      subjects.command('node.remove'),
      subjects.agent(id, 'leave'),
      subjects.manager(id, 'command'),
      subjects.manager(id, 'abdicate'),
      subjects.leader,
      subjects.node(id, 'assign'),
      subjects.node(id, 'probe'),
      subjects.node(id, 'volume'),
      `${subjects.inboxPrefix(id)}.x`,
    ]);
  }
  readonly command = (): object => ({ ...command, id: this.name(), force: true });

  /** As `body`, and never so large that the sender is soon cut off for it. */
  small(valid: object): string | Uint8Array {
    return this.body(valid, { valid: 6, near: 3, deep: 0, garbage: 1, empty: 1, large: 0 });
  }

  /** What goes over the wire in place of `valid`; now and then that itself. */
  body(
    valid: object,
    weights = { valid: 3, near: 4, deep: 1, garbage: 2, empty: 1, large: 1 },
  ): string | Uint8Array {
    const random = this.#random;
    switch (random.weighted(weights)) {
      case 'valid':
        return JSON.stringify(valid);
      case 'near':
        return JSON.stringify(this.#near(valid)) ?? '';
      case 'deep':
        return '['.repeat(random.int(1, nestedMax));
      case 'garbage':
        return Uint8Array.from({ length: random.int(1, garbageBytesMax) }, () =>
          random.int(0, 255),
        );
      case 'empty':
        return '';
      case 'large':
        return 'x'.repeat(random.int(1, bodyBytesMax));
    }
  }

  /** `value` with some of its fields, at any depth, replaced by anything. */
  #near(value: unknown): unknown {
    if (this.#random.chance(0.1)) return this.#anything();
    if (Array.isArray(value)) return value.map((inner) => this.#near(inner));
    if (typeof value !== 'object' || value === null) return value;
    return Object.fromEntries(
      Object.entries(value).map(([key, inner]) => [key, this.#near(inner)]),
    );
  }

  #anything(depth = 0): unknown {
    const random = this.#random;
    if (depth === depthMax || random.chance(0.6)) return this.#plain();
    const items = Array.from({ length: random.int(0, 5) }, () => this.#anything(depth + 1));
    if (random.chance(0.5)) return items;
    return Object.fromEntries(items.map((item, i) => [random.pick(['a', 'b', `k${i}`]), item]));
  }

  #plain(): unknown {
    const text = 'x'.repeat(this.#random.int(0, textLengthMax));
    return this.#random.pick<unknown>([
      null,
      true,
      -1,
      1e300,
      2 ** 53,
      '\u001b[2J\n\r\0',
      '__proto__',
      text,
    ] as const);
  }
}
