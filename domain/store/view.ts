import type { IndexOf, Kind, ObjectOf } from './kinds/table.ts';
import type { Cluster, Node, Service, Task } from '../model/objects.ts';

/** Read access to the state, for decisions. The objects are immutable. */
export interface View {
  /** The log index of the last transaction that was applied to this state. */
  readonly index: number;
  get<K extends Kind>(kind: K, id: string): ObjectOf[K] | undefined;
  list<K extends Kind>(kind: K): Iterable<ObjectOf[K]>;
  /** Returns the objects that one of the kind's indexes has under a key. */
  where<K extends Kind>(kind: K, index: IndexOf<K>, key: string): Iterable<ObjectOf[K]>;
  count(kind: Kind): number;
  cluster(): Cluster | undefined;
  node(id: string): Node | undefined;
  /** Returns the manager nodes, without a search through all nodes. */
  managers(): Iterable<Node>;
  service(id: string): Service | undefined;
  /** Returns the service with this name. Names are compared, and are unique, without regard to case. */
  serviceByName(name: string): Service | undefined;
  task(id: string): Task | undefined;
  tasksOfService(serviceId: string): Iterable<Task>;
  tasksOfNode(nodeId: string): Iterable<Task>;
}

/** Time and randomness for decisions. */
export interface Context {
  /** The log's time, for durations, ms since 1970. It never goes back. */
  readonly now: number;
  /** The time for schedules. Earlier than `now` after the wall clock was set back; by default the same. */
  readonly wallNow?: number;
  readonly newId: () => string;
}
