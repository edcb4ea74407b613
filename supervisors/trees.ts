import type { ActorSpec } from './child.ts';
import type { Flags } from './restart-policy.ts';
import type { Restarts } from './supervisor.ts';

/** A supervision tree as data: the children, their order, and what follows a failure. Wiring adds the actors. */
export interface Tree {
  readonly flags: Flags;
  readonly children: readonly Pick<ActorSpec, 'id' | 'stopLimitMs'>[];
}

/**
 * The restart limits for parts that restore their state from elsewhere: a leader's from the store, an agent's from the engine and the
 * leader. If one of a leader's parts exceeds the limit, the manager restarts from its journal and the log.
 */
export const singleRestarts = {
  intensity: 5,
  periodMs: 30_000,
  backoffMinMs: 100,
  backoffMaxMs: 4_000,
} as const;

/**
 * natswarm's supervision trees. `intensity` is the number of restarts per `periodMs` above which a supervisor gives up. These limits
 * multiply through the levels, so the inner ones are small. The daemon's limit is higher than its backoff can reach (eight restarts a
 * minute at the longest delay). So a lasting problem, such as a full disk, stops neither the API nor the pass-through to the engine.
 */
export const trees = {
  /** The parts of a node in a swarm. The manager ends last, because the others use its nats-server. */
  daemon: {
    flags: {
      intensity: 50,
      periodMs: 60_000,
      backoffMinMs: 100,
      backoffMaxMs: 8_000,
    },
    children: [
      { id: 'manager', stopLimitMs: 13_000 },
      { id: 'bus-auth' },
      { id: 'join-listener' },
      { id: 'renewal' },
      { id: 'agent' },
    ],
  },
  /** The parts of a node's agent. Losing the session restarts no task. */
  agent: {
    flags: singleRestarts,
    children: [
      { id: 'image-server' },
      { id: 'image-watcher' },
      { id: 'session' },
      { id: 'engine' },
      { id: 'subnet-watcher' },
      { id: 'netplane' },
      { id: 'tasks' },
      { id: 'logs' },
      { id: 'tunnels' },
      { id: 'tree' },
      { id: 'usage' },
      { id: 'proxy' },
    ],
  },
} as const satisfies Readonly<Record<string, Tree>>;

/** Restart flags for per-object actors. They never escalate, as another leader would fail the same way. The object shows the error. */
export const objectRestarts = {
  intensity: Number.POSITIVE_INFINITY,
  periodMs: 60_000,
  backoffMinMs: 100,
  backoffMaxMs: 8_000,
} as const satisfies Flags;

/** Returns the restart policy for the children of a tree, which are all permanent and share one restart limit. */
export const jointRestarts = (
  flags: Flags,
  random: () => number,
  onEscalate: (reason: unknown) => void,
): Restarts => ({ restart: 'permanent', isJoint: true, flags, random, onEscalate });

/** The actor for one place of a tree. */
export type Part = Pick<ActorSpec, 'logic' | 'input'>;

/** Returns the specs of a tree's children in its order, with their actors. Children without a part are left out. */
export function childSpecsOf<T extends Tree>(
  tree: T,
  parts: { readonly [K in T['children'][number]['id']]?: Part | undefined },
): readonly ActorSpec[] {
  const byId: Readonly<Record<string, Part | undefined>> = parts;
  return tree.children.flatMap((child) => {
    const part = byId[child.id];
    return part === undefined ? [] : [{ ...child, ...part }];
  });
}
