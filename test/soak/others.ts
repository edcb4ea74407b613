// What an intruder may pass for: the nodes, the names and the network of a cluster.

import { WEB_1 } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';
import { nodeIdOf } from '../support/swarm-hosts.ts';

/** The service whose containers must run on, and where it is found. */
export const watched = 'watched';
export const watchedAlias = 'watched-too';
export const fabric = 'fabric';
/** What an intruder would have the cluster run, if it could. */
export const stolen = 'stolen';
/** Services that are for one node only, by what names it. */
export const pinned = ['by-hostname', 'by-address'] as const;

/** A service that scales by its connections, to this many tasks at most. */
export const scaled = 'scaled';
export const scaledMax = 2;

export interface Other {
  readonly id: string;
  readonly hostname: string;
  readonly addr: string;
  readonly wireguardKey: string;
  /** ID of the service that scales by its connections, which nodes report. */
  readonly scaledId: string;
}

/**
 * Services on an encrypted network that anybody may attach containers to, and one for each way to name a node.
 * @param own all nodes; the last one is named
 */
export async function settle(own: readonly Host[], replicas: number): Promise<readonly Other[]> {
  const [manager] = own as readonly [Host, ...Host[]];
  const network = ['--driver', 'overlay', '--attachable', '--opt', 'encrypted', fabric];
  await manager.mustDocker('network', 'create', ...network);
  const create = (name: string, ...args: string[]): Promise<string> =>
    manager.mustDocker('service', 'create', '--quiet', `--name=${name}`, ...args, WEB_1);
  const attachment = `--network=name=${fabric},alias=${watchedAlias}`;
  // its node is chosen by what the others report of their load
  await create(watched, `--replicas=${replicas}`, '--label=natswarm.placement=use', attachment);
  const { name, ip } = own.at(-1) as Host;
  const [byHostname, byAddress] = pinned;
  await create(byHostname, '--mode=global', `--constraint=node.hostname==${name}`);
  await create(byAddress, '--mode=global', `--constraint=node.ip==${ip}`);
  const labels = ['min=1', `max=${scaledMax}`, 'connections=5'].map(
    (label) => `--label=natswarm.scale.${label}`,
  );
  const scaledId = (await create(scaled, `--network=${fabric}`, ...labels)).trim();
  return Promise.all(own.map((host) => otherOf(host, scaledId)));
}

async function otherOf(host: Host, scaledId: string): Promise<Other> {
  const { code, stdout, stderr } = await host.exec(['wg', 'show', 'nsw0', 'public-key']);
  if (code !== 0) throw new Error(`cannot read the WireGuard key of ${host.name}: ${stderr}`);
  const wireguardKey = stdout.trim();
  return { id: await nodeIdOf(host), hostname: host.name, addr: host.ip, wireguardKey, scaledId };
}
