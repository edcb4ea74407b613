import type { Access } from '../../model/access.ts';
import type { Cleanup } from '../../model/cleanup.ts';
import type { Client } from '../../model/client.ts';
import type { Dependency } from '../../model/dependency.ts';
import { nameKey, nodeNames } from '../../model/node-names.ts';
import type { Evidence } from '../../model/evidence.ts';
import type { Cluster, Network, Node } from '../../model/objects.ts';
import type { Domain, ProxySettings } from '../../model/proxy.ts';
import type { Alerting } from '../../model/alerting.ts';
import type { Recovery } from '../../model/recovery.ts';
import type { Release } from '../../model/release.ts';
import type { ClusterVolume } from '../../model/volume.ts';
import type { HostPaths } from '../../model/host-path.ts';
import type { VolumeHome } from '../../model/volume-home.ts';
import { actorKind } from './actor.ts';
import { type KindRow, kindRow } from './kind.ts';
import { leaseKind } from './lease.ts';
import { registryKind } from './registry.ts';
import { requestKind } from './request.ts';
import { serviceKind } from './service.ts';
import { taskKind } from './task.ts';

/** Describes secrets and configs for the store. Only the newest version of each is found by name; older ones have `replacedBy`. */
const dependencyKind = kindRow<Dependency>()({
  hasVersionOfSpec: false,
  indexes: {
    /** Names are unique without regard to case. */
    name: ({ spec, replacedBy }) =>
      replacedBy === undefined ? spec.Name.toLowerCase() : undefined,
  },
});

/**
 * The kinds of stored objects. The store, log records, checkpoints and backups use this table. Each entry of `indexes` returns the keys
 * under which `view.where` finds an object, or undefined to leave the object out. `hasVersionOfSpec` makes the store record which version
 * last wrote the object's spec.
 */
export const table = {
  access: kindRow<Access>()({ hasVersionOfSpec: false, indexes: {} }),
  actor: actorKind,
  /** The volumes and builds of a removed stack that a node still has to delete. */
  cleanup: kindRow<Cleanup>()({
    hasVersionOfSpec: false,
    indexes: { node: ({ nodeId }) => nodeId },
  }),
  client: kindRow<Client>()({
    hasVersionOfSpec: false,
    indexes: {
      /** Names are unique without regard to case. */
      name: ({ spec }) => spec.Name.toLowerCase(),
    },
  }),
  cluster: kindRow<Cluster>()({ hasVersionOfSpec: false, indexes: {} }),
  config: dependencyKind,
  domain: kindRow<Domain>()({ hasVersionOfSpec: false, indexes: {} }),
  /** A service's failed task that has left the task history, and whose container and log are kept. */
  evidence: kindRow<Evidence>()({
    hasVersionOfSpec: false,
    indexes: { task: ({ task }) => task.id, node: ({ task }) => task.nodeId },
  }),
  /** The record of which nodes have a copy of a local volume. */
  home: kindRow<VolumeHome>()({
    hasVersionOfSpec: false,
    indexes: {
      anonymousOf: ({ anonymousOf }) => anonymousOf,
      transfer: ({ transfer }) => transfer?.id,
      /** Lists under `new` the local volumes with a copy on which no container has started yet. */
      stage: ({ copies }) =>
        copies.some(({ firstTasks }) => firstTasks?.length) ? 'new' : undefined,
    },
  }),
  hostPaths: kindRow<HostPaths>()({ hasVersionOfSpec: false, indexes: {} }),
  lease: leaseKind,
  network: kindRow<Network>()({
    hasVersionOfSpec: false,
    indexes: {
      name: ({ spec }) => spec.Name,
      /** Finds the ingress network, of which there is at most one. */
      ingress: ({ spec }) => (spec.Ingress ? 'ingress' : undefined),
    },
  }),
  node: kindRow<Node>()({
    hasVersionOfSpec: true,
    indexes: {
      /** Managers only; nothing needs a list of the workers. */
      role: ({ role }) => (role === 'manager' ? role : undefined),
      /** Reported names, to find nodes with the same one. */
      name: (node) => nodeNames.flatMap((name) => nameKey(node, name) ?? []),
      wireguardKey: ({ description }) => description?.wireguardKey,
    },
  }),
  proxy: kindRow<ProxySettings>()({ hasVersionOfSpec: false, indexes: {} }),
  recovery: kindRow<Recovery>()({ hasVersionOfSpec: false, indexes: {} }),
  alerting: kindRow<Alerting>()({ hasVersionOfSpec: false, indexes: {} }),
  registry: registryKind,
  release: kindRow<Release>()({
    hasVersionOfSpec: false,
    indexes: { stack: ({ stack }) => stack },
  }),
  request: requestKind,
  secret: dependencyKind,
  service: serviceKind,
  task: taskKind,
  volume: kindRow<ClusterVolume>()({
    hasVersionOfSpec: false,
    indexes: { name: ({ spec }) => spec.Name, group: ({ spec }) => spec.Group },
  }),
};
type Table = typeof table;

export type Kind = keyof Table;
export const kinds = Object.keys(table) as readonly Kind[];
/** Maps each kind to the type of its objects. */
export type ObjectOf = {
  [K in Kind]: Table[K] extends KindRow<infer T, infer _Index> ? T : never;
};
export type IndexOf<K extends Kind> = keyof Table[K]['indexes'] & string;

/** All stored objects, by kind. */
export type Objects = { readonly [K in Kind]: readonly ObjectOf[K][] };

export const isKind = (name: unknown): name is Kind =>
  typeof name === 'string' && Object.hasOwn(table, name);

/** Maps each kind to a value. */
export const ofKinds = <All extends { readonly [K in Kind]: unknown }>(
  of: (kind: Kind) => unknown,
): All => Object.fromEntries(kinds.map((kind) => [kind, of(kind)])) as All;
