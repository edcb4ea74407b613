// Local volumes on test hosts.

import { join } from 'node:path';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { run } from './engine.ts';
import { type Host, type Hosts, startHosts } from './hosts.ts';
import { said, swarmOfManagers, untilManagers } from './swarm-hosts.ts';

/** Runs a natswarm command that has to succeed, and returns all that it has printed. */
export async function mustRun(host: Host, ...args: string[]): Promise<string> {
  const result = await host.daemon.natswarm({ timeoutMs: 180_000 }, ...args);
  if (result.code !== 0) throw new Error(`natswarm ${args.join(' ')}: ${said(result)}`);
  return said(result);
}

export const volumeOn = async ({ daemon }: Host, name: string): Promise<LocalVolume> =>
  (await daemon.api('GET', `/natswarm/volumes/${name}`)).body as LocalVolume;

/** Such as `['h1 live', 'h2 moved']`. */
export const copiesOf = async (manager: Host, name: string): Promise<readonly string[]> =>
  (await volumeOn(manager, name)).Copies.map(
    ({ Hostname, State }) => `${Hostname} ${State}`,
  ).sort();

export async function homeHost(hosts: Hosts, manager: Host, name: string): Promise<Host> {
  const homes = (await copiesOf(manager, name)).filter((copy) => copy.endsWith('live')).join();
  const host = hosts.all.find((one) => homes === `${one.name} live`);
  if (host === undefined) throw new Error(`the homes of ${name} are: ${homes}`);
  return host;
}

export const dataDirOf = ({ stateDir }: Pick<Host, 'stateDir'>, name: string): string =>
  join(stateDir, 'engine/volumes', name, '_data');

export async function shellIn(dir: string, script: string): Promise<string> {
  const result = await run(['env', '-C', dir, 'sh', '-ec', script]);
  if (result.code !== 0) throw new Error(`${script}: ${said(result)}`);
  return result.stdout.trim();
}

/** Three managers with the test images. */
export async function threeManagers(): Promise<Hosts> {
  const hosts = await startHosts(3);
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await swarmOfManagers(hosts.all);
  return hosts;
}

export async function powerOn(hosts: Hosts, host: Host): Promise<void> {
  await host.boot();
  await host.startDaemon();
  await untilManagers(hosts.all);
}
