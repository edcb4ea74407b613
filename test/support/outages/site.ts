// Three managers, and a victim with five containers: a global service, a web replica, a job and two constrained databases.

import type { Daemon } from '../daemon.ts';
import { type Engine, SLEEP, until } from '../engine.ts';
import { type Host, type Hosts, startHosts } from '../hosts.ts';
import { joinThrough } from '../join.ts';
import { untilManagers } from '../swarm-hosts.ts';
import { Client, serverArgs } from './client.ts';
import { endpointOf, startSystem, type System } from './systems.ts';

/** A worker is a fourth host. */
export type VictimRole = 'follower' | 'leader' | 'worker';

export interface Site {
  readonly hosts: Hosts;
  readonly leader: Host;
  readonly victim: Host;
  readonly victimDaemon: Engine | Daemon;
  /** Of a manager that is neither the leader nor the victim. The client runs there. */
  readonly api: Engine | Daemon;
  readonly client: Client;
}

export interface Container {
  readonly id: string;
  readonly task: string;
  readonly service: string;
  readonly host: string;
}

/** Sorted. */
const services = ['db-bind', 'db-volume', 'global', 'job', 'web'] as const;

/** The caller must call `hosts.down`. */
export async function startSite(
  system: System,
  role: VictimRole,
  workerSystem = system,
): Promise<Site> {
  const hosts = await startHosts(role === 'worker' ? 4 : 3);
  try {
    await hosts.loadImage();
    const daemons = await Promise.all(
      hosts.all.map((host, i) => startSystem(i < 3 ? system : workerSystem, host)),
    );
    const leader = await form(system, hosts);
    const [observer, follower, worker] = hosts.all.filter((host) => host !== leader) as [
      Host,
      Host,
      Host,
    ];
    const victim = { leader, follower, worker }[role];
    const site: Site = {
      hosts,
      leader,
      victim,
      victimDaemon: daemons[hosts.all.indexOf(victim)] as Engine | Daemon,
      api: endpointOf(system, observer),
      client: await Client.start(system, observer),
    };
    await deploy(system, site);
    return site;
  } catch (error) {
    await hosts.down();
    throw error;
  }
}

/** Returns the leader. */
export async function form(system: System, { all }: Hosts): Promise<Host> {
  const [first, ...others] = all as readonly [Host, ...Host[]];
  const api = endpointOf(system, first);
  await api.mustDocker('swarm', 'init', `--advertise-addr=${first.ip}`);
  for (const [i, host] of others.entries()) {
    const token = await api.mustDocker('swarm', 'join-token', '-q', i < 2 ? 'manager' : 'worker');
    await joinThrough(endpointOf(system, host), token, `${first.ip}:2377`);
  }
  await until(() => areNodesReady(api), 20_000, 'all nodes to be ready');
  return system === 'swarm' ? first : untilManagers(all.slice(0, 3));
}

async function deploy(system: System, site: Site): Promise<void> {
  const { api, client, hosts, victim } = site;
  const create = (name: string, ...args: readonly string[]): Promise<string> =>
    api.mustDocker(
      'service',
      'create',
      '--detach',
      '--no-resolve-image',
      `--name=${name}`,
      ...args,
    );
  const allowJobs = ({ name }: Host): Promise<string> =>
    api.mustDocker('node', 'update', '--label-add=jobs=yes', name);
  const server = serverArgs(system);
  const pinned = `--constraint=node.hostname==${victim.name}`;
  await allowJobs(victim);
  await create('web', `--replicas=${hosts.all.length}`, ...server);
  await create('global', '--mode=global', SLEEP);
  await create('job', '--mode=replicated-job', '--constraint=node.labels.jobs==yes', SLEEP);
  await create('db-volume', pinned, '--mount=src=data,dst=/data', SLEEP);
  await create('db-bind', pinned, `--mount=type=bind,src=${victim.dir}/cli,dst=/data`, ...server);
  await untilSettled(site);
  // the job has started on the victim, and may now be replaced anywhere
  for (const host of hosts.all) if (host !== victim) await allowJobs(host);
  await client.untilServed('web', hosts.all.length);
  await client.untilServed('db-bind', 1);
  const placed = (await containersOf(victim)).map(({ service }) => service).toSorted();
  if (placed.join() !== services.join()) throw new Error(`the victim runs ${placed.join()}`);
}

async function areNodesReady(api: Site['api']): Promise<boolean> {
  const { stdout } = await api.docker('node', 'ls', '--format={{.Status}} {{.ManagerStatus}}');
  return /^(Ready (Leader|Reachable)?\n)+$/.test(stdout);
}

/** The running containers of tasks, as the engines report them. */
export async function containersOf(...hosts: readonly Host[]): Promise<readonly Container[]> {
  const format =
    '{{.ID}} {{.Label "com.docker.swarm.task.id"}} {{.Label "com.docker.swarm.service.name"}}';
  const containers: Container[] = [];
  for (const { engine, name } of hosts)
    for (const line of (await engine.mustDocker('ps', `--format=${format}`)).split('\n')) {
      const [id = '', task = '', service] = line.split(' ');
      if (service) containers.push({ id, task, service, host: name });
    }
  return containers;
}

/** Those of `before` that no longer run, as sorted `service@host`. */
export async function stoppedOf(
  { hosts }: Site,
  before: readonly Container[],
): Promise<readonly string[]> {
  const running = new Set((await containersOf(...hosts.all)).map(({ id }) => id));
  return before
    .filter(({ id }) => !running.has(id))
    .map(({ service, host }) => `${service}@${host}`)
    .toSorted();
}

/** Waits until all nodes are ready, no replica is missing, and the engines run exactly the tasks that the managers want. */
export function untilSettled({ api, hosts }: Site): Promise<void> {
  const isSettled = async (): Promise<boolean> => {
    const format = '--format={{.ID}} {{.DesiredState}} {{.CurrentState}}';
    const { stdout } = await api.docker('service', 'ps', '--no-trunc', format, ...services);
    const wanted = stdout.match(/^\w+(?= (Running|Complete) Running)/gm) ?? [];
    if (wanted.length !== 2 * hosts.all.length + 3 || !(await areNodesReady(api))) return false;
    const running = (await containersOf(...hosts.all)).map(({ task }) => task);
    return running.toSorted().join() === wanted.toSorted().join();
  };
  return until(isSettled, 20_000, 'the swarm to settle');
}
