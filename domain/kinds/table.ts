import { actorKind } from './actor.ts';
import { clientKind } from './client.ts';
import { clusterKind } from './cluster.ts';
import { configKind, secretKind } from './dependency.ts';
import { homeKind } from './home.ts';
import type { KindRow } from './kind.ts';
import { networkKind } from './network.ts';
import { nodeKind } from './node.ts';
import { domainKind, proxyKind } from './proxy.ts';
import { registryKind } from './registry.ts';
import { requestKind } from './request.ts';
import { serviceKind } from './service.ts';
import { taskKind } from './task.ts';
import { volumeKind } from './volume.ts';

/** The kinds of stored objects. Store, log records, checkpoints and backups use this table. */
export const table = {
  actor: actorKind,
  client: clientKind,
  cluster: clusterKind,
  config: configKind,
  domain: domainKind,
  home: homeKind,
  network: networkKind,
  node: nodeKind,
  proxy: proxyKind,
  registry: registryKind,
  request: requestKind,
  secret: secretKind,
  service: serviceKind,
  task: taskKind,
  volume: volumeKind,
};
type Table = typeof table;

export type Kind = keyof Table;
export const kinds = Object.keys(table) as readonly Kind[];
export type ObjectOf = {
  [K in Kind]: Table[K] extends KindRow<infer T, infer _Index> ? T : never;
};
export type IndexOf<K extends Kind> = keyof Table[K]['indexes'] & string;

export type Objects = { readonly [K in Kind]: readonly ObjectOf[K][] };

export const isKind = (name: unknown): name is Kind =>
  typeof name === 'string' && Object.hasOwn(table, name);

/** Maps each kind to a value. */
export const ofKinds = <All extends { readonly [K in Kind]: unknown }>(
  of: (kind: Kind) => unknown,
): All => Object.fromEntries(kinds.map((kind) => [kind, of(kind)])) as All;
