// A scenario is plain data, so it can be printed and replayed. It stays valid if a step, a fault, a service or an optional field is deleted.

export const appNames = ['web', 'api', 'db'] as const;
/** `migrate` is the pre-update job of `web`, and `render` is a job template. */
export const jobNames = ['migrate', 'render'] as const;
export type Name = (typeof appNames)[number] | (typeof jobNames)[number];
export type ByName<T> = Readonly<Partial<Record<Name, T>>>;

export interface Placement {
  /** A role, or a host's index. */
  readonly on?: 'worker' | 'manager' | number;
  readonly notOn?: number;
  readonly gib?: number;
  readonly net?: true;
}

export interface ServiceShape extends Placement {
  readonly replicas?: number | 'global';
  readonly perNode?: number;
  readonly order?: 'start-first';
  readonly onFailure?: 'rollback' | 'continue';
  readonly parallel?: number;
  readonly after?: Name;
  readonly health?: true;
  /** A volume with the policy `pinned`. */
  readonly volume?: true;
  /** A volume or a bind mount on a local disk, without a policy. */
  readonly data?: 'volume' | 'path';
  readonly secret?: true;
  readonly canaryS?: number;
  readonly concurrency?: number;
  readonly attempts?: number;
  readonly timeout?: string;
}

/**
 * What a deploy does to a service. `image` and `env` are good changes, and `absent` removes the service. The others are defects:
 * `command` cannot be started, and keeps the image; the rest come with a new one.
 */
export type Edit = 'image' | 'env' | 'absent' | Defect;
export type Defect = 'crashing' | 'late' | 'broken' | 'command' | 'unhealthy' | 'missing';

export interface Fault {
  readonly kind: 'power' | 'daemon' | 'engineStops' | 'engineHangs' | 'create' | 'pull';
  /** A host's index, the leader, all hosts, or a host that runs this service. */
  readonly on: number | 'leader' | 'all' | Name;
  /** Seconds. `once` fails one call, or lasts two seconds. */
  readonly lasts: number | 'once' | 'ever';
  /** Seconds after the step's start. A negative number delays the step instead. */
  readonly atS?: number;
}

export interface Deploy {
  readonly do: 'deploy';
  readonly edits?: ByName<Edit>;
  /** New placements, reservations, replicas and update settings. */
  readonly set?: ByName<ServiceShape>;
  readonly newSecret?: true;
  /** Otherwise, the files go back to each service's last good version first. */
  readonly keepsDefects?: true;
  /** `flag` is `--rollback-on-failure`, and `script` is `deploy || rollback`. */
  readonly undo?: 'flag' | 'script';
  readonly replace?: true;
}

export type Action =
  | Deploy
  | { readonly do: 'rollback' | 'rotateSecret' | 'repair' | 'wait' }
  | { readonly do: 'scale'; readonly name: Name; readonly to: number }
  | { readonly do: 'remove'; readonly name: Name }
  | { readonly do: 'drain'; readonly host: number }
  /** A worker that runs this service leaves the swarm, and joins again. The user removes its old node in between, or keeps it. */
  | { readonly do: 'rejoin'; readonly on: Name; readonly keepsOldNode?: true }
  /** Waits for these jobs, and for all earlier ones. */
  | { readonly do: 'dispatch'; readonly jobs: number; readonly runS: number };

export type Step = Action & {
  readonly fault?: Fault;
  /** The next step begins this many seconds later, whether this one has ended or not. */
  readonly nextInS?: number;
};

/** The stack is deployed before the first step. */
export interface Scenario {
  readonly memoryGib: readonly number[];
  readonly managers?: 3;
  readonly subnet?: string;
  readonly stack: ByName<ServiceShape>;
  readonly steps: readonly Step[];
}

export const entriesOf = <T>(byName: ByName<T> = {}): [Name, T][] =>
  Object.entries(byName) as [Name, T][];
