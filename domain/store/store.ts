import { assert } from '../common/assert.ts';
import {
  type IndexOf,
  type Kind,
  kinds,
  type ObjectOf,
  type Objects,
  ofKinds,
  table,
} from './kinds/table.ts';
import type { Cluster, Meta, Node, Service, Task } from '../model/objects.ts';
import { templateFrom } from '../model/template.ts';
import { compact } from '../common/compact.ts';
import type { Applied, Change, CreateTask, Transaction } from './changes.ts';
import { Collection } from './collection.ts';
import { assertSuccession } from './succession.ts';
import type { View } from './view.ts';

type Collections = { readonly [K in Kind]: Collection<ObjectOf[K], IndexOf<K>> };

/**
 * The swarm's state in memory: immutable objects, in one indexed collection for each kind. A manager's store changes only by `apply`,
 * in log order. The leader uses `extend` on a copy, so that each decision sees the changes that are not committed yet.
 */
export class Store implements View {
  /** The log index of the last transaction that was applied. */
  #index = 0;
  readonly #collections = ofKinds<Collections>((kind) => new Collection<never, never>(table[kind]));

  get index(): number {
    return this.#index;
  }
  get<K extends Kind>(kind: K, id: string): ObjectOf[K] | undefined {
    return this.#collections[kind].get(id);
  }
  list<K extends Kind>(kind: K): Iterable<ObjectOf[K]> {
    return this.#collections[kind].all();
  }
  where<K extends Kind>(kind: K, index: IndexOf<K>, key: string): Iterable<ObjectOf[K]> {
    return this.#collections[kind].where(index, key);
  }
  count(kind: Kind): number {
    return this.#collections[kind].size;
  }
  cluster(): Cluster | undefined {
    return first(this.#collections.cluster.all());
  }
  node(id: string): Node | undefined {
    return this.#collections.node.get(id);
  }
  managers(): Iterable<Node> {
    return this.#collections.node.where('role', 'manager');
  }
  service(id: string): Service | undefined {
    return this.#collections.service.get(id);
  }
  serviceByName(name: string): Service | undefined {
    return first(this.#collections.service.where('name', name.toLowerCase()));
  }
  task(id: string): Task | undefined {
    return this.#collections.task.get(id);
  }
  tasksOfService(serviceId: string): Iterable<Task> {
    return this.#collections.task.where('service', serviceId);
  }
  tasksOfNode(nodeId: string): Iterable<Task> {
    return this.#collections.task.where('node', nodeId);
  }

  /** Applies one transaction. Throws on an old index or an impossible change, which mean that the log or a decision is wrong. */
  apply(tx: Transaction): Applied[] {
    assert(tx.index > this.#index, `transaction ${tx.index} is not after ${this.#index}`);
    this.#index = tx.index;
    return tx.changes.map((change) => this.#applyChange(change, tx));
  }

  /**
   * Applies changes that the leader has not written to the log yet. Unlike `apply`, it accepts the same index again, so that several
   * decisions can share one log record. It also asserts that each change is allowed, while it can still be refused.
   */
  extend(tx: Transaction): Applied[] {
    assert(tx.index >= this.#index, `transaction ${tx.index} is before ${this.#index}`);
    this.#index = tx.index;
    return tx.changes.map((change) => {
      const applied = this.#applyChange(change, tx);
      assertSuccession(applied);
      return applied;
    });
  }

  clone(): Store {
    return Store.load(this.#index, this.dump());
  }

  /** Returns all objects by kind, in the order of insertion. This is the content of a checkpoint. */
  dump(): Objects {
    return ofKinds((kind) => [...this.#collections[kind].all()]);
  }

  /** Returns a mutable copy of a view, for decisions that build on their own changes. */
  static copyOf(view: View): Store {
    return Store.load(
      view.index,
      ofKinds<Objects>((kind) => [...view.list(kind)]),
    );
  }

  /** Builds a store from the objects of a checkpoint. Kinds that their writer did not know stay empty. */
  static load(index: number, objects: Partial<Objects>): Store {
    const store = new Store();
    store.#index = index;
    for (const kind of kinds) for (const object of objects[kind] ?? []) store.#set(kind, object);
    return store;
  }

  #applyChange(change: Change, tx: Transaction): Applied {
    if (change.op === 'create') return this.#applyChange(this.#withTemplate(change), tx);
    const id = change.op === 'put' ? change.object.id : change.id;
    const before = this.#collections[change.kind].get(id);
    if (change.op === 'delete') {
      if (before !== undefined) this.#collections[change.kind].delete(before as never);
      return { kind: change.kind, id, before, after: undefined } as Applied;
    }
    assert(change.op === 'put' || before !== undefined, `patch of a missing ${change.kind} ${id}`);
    const meta = metaAfter(change, before?.meta, tx);
    const after =
      change.op === 'put' ? { ...change.object, meta } : patched(before, change.fields, meta);
    this.#set(change.kind, after);
    return { kind: change.kind, id, before, after } as Applied;
  }

  /** Expands a `create` into a `put` by adding the fields from the service's spec. All tasks of one version share that spec object. */
  #withTemplate({ object }: CreateTask): Change {
    const service = this.#collections.service.get(object.serviceId);
    assert(
      service !== undefined && service.specVersion === object.specVersion,
      `task ${object.id} has an outdated version of service ${object.serviceId}`,
    );
    return { op: 'put', kind: 'task', object: { ...object, ...templateFrom(service) } };
  }

  #set(kind: Kind, object: object): void {
    this.#collections[kind].set(object as never);
  }
}

/** Returns an object's metadata after a change. Nodes and services also record the version that last wrote their spec. */
function metaAfter(change: Change, before: Meta | undefined, tx: Transaction): Meta {
  const meta = {
    version: tx.index,
    createdAt: before?.createdAt ?? tx.at,
    updatedAt: tx.at,
  };
  if (!table[change.kind].hasVersionOfSpec) return meta;
  const writesSpec = change.op !== 'patch' || 'spec' in change.fields;
  return { ...meta, versionOfSpec: writesSpec ? tx.index : (before?.versionOfSpec ?? tx.index) };
}

/** Applies a patch, and removes the fields that it sets to undefined. It avoids `delete`, which makes V8 use a slow hash table. */
function patched(before: object | undefined, fields: object, meta: Meta): object {
  const after = { ...before, ...fields, meta };
  return Object.values(fields).includes(undefined) ? compact(after) : after;
}

function first<T>(all: Iterable<T>): T | undefined {
  for (const one of all) return one;
  return undefined;
}
