import type { Kind, ObjectOf } from './kinds/table.ts';
import type { OwnPart } from '../model/template.ts';

/** An object without `meta`, which the store adds when it applies the transaction. */
export type Draft<K extends Kind = Kind> = Omit<ObjectOf[K], 'meta'>;

/** Creates a task from the present spec of its service, without repeating it. */
export interface CreateTask {
  readonly op: 'create';
  readonly kind: 'task';
  readonly object: OwnPart<Draft<'task'>>;
}

type Fields<K extends Kind> = {
  readonly [F in keyof Omit<ObjectOf[K], 'id' | 'meta'>]?: ObjectOf[K][F] | undefined;
};

/** One change of a transaction. `patch` replaces top-level fields only; `undefined` removes a field. */
export type Change =
  | {
      readonly [K in Kind]: { readonly op: 'put'; readonly kind: K; readonly object: Draft<K> };
    }[Kind]
  | {
      readonly [K in Kind]: {
        readonly op: 'patch';
        readonly kind: K;
        readonly id: string;
        readonly fields: Fields<K>;
      };
    }[Kind]
  | CreateTask
  | { readonly op: 'delete'; readonly kind: Kind; readonly id: string };

/** The changes of one log record, applied all or none. */
export interface Transaction {
  /** Sequence in the log, which is also the version of every object that it writes. */
  readonly index: number;
  /** The leader's wall clock, ms; never earlier than in the transaction before. */
  readonly at: number;
  readonly changes: readonly Change[];
}

/** The effect of a change on one object. `before` is undefined for a new object, `after` for a deleted one. */
export type Applied = {
  readonly [K in Kind]: {
    readonly kind: K;
    readonly id: string;
    readonly before: ObjectOf[K] | undefined;
    readonly after: ObjectOf[K] | undefined;
  };
}[Kind];

export const patchOf = <K extends Kind>(kind: K, id: string, fields: Fields<K>) =>
  ({ op: 'patch', kind, id, fields }) as const;

export const patchNode = (id: string, fields: Fields<'node'>) => patchOf('node', id, fields);
