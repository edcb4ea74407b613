import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Swarm } from '../../sdk/mod.ts';
import { letIn } from './bus-clients.ts';
import { until } from './engine.ts';
import { type Hosts, startHosts } from './hosts.ts';
import { patient } from './patience.ts';
import { swarmOfManagers, untilManagers } from './swarm-hosts.ts';

/** What became of a program's requests, and of what it heard. All but `changes` are names of services where something was wrong. */
export interface LeaderLosses {
  readonly changes: number;
  /** Carried out another number of times than once. */
  readonly notOnce: readonly string[];
  readonly notHeard: readonly string[];
  readonly heardTwice: readonly string[];
  /** Number of `gap` events: changes that the program cannot receive. */
  readonly gaps: number;
}

const writers = 8;
/** Services that are there at a time, of each writer: older ones are removed. */
const kept = 5;

/**
 * A program on the bus makes and removes services, and receives every change, while leaders of three managers are killed.
 * @param changesEach acknowledged ones before each loss, and after it
 */
export async function loseLeaders(
  losses: number,
  changesEach: number,
  progress: (line: string) => void = () => undefined,
): Promise<LeaderLosses> {
  const dir = await mkdtemp(join(tmpdir(), 'natswarm-client-'));
  let hosts: Hosts | undefined;
  let swarm: Swarm | undefined;
  try {
    hosts = await startHosts(3);
    await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
    await hosts.startDaemons();
    await swarmOfManagers(hosts.all);
    const { socket } = hosts.host(1).daemon;
    swarm = await Swarm.connect(await letIn(socket, dir, 'program', 'services'));
    return await drive(hosts, swarm, losses, changesEach, progress);
  } finally {
    await swarm?.close();
    await hosts?.down();
    await rm(dir, { recursive: true, force: true });
  }
}

async function drive(
  hosts: Hosts,
  swarm: Swarm,
  losses: number,
  changesEach: number,
  progress: (line: string) => void,
): Promise<LeaderLosses> {
  const { index } = await swarm.list('service');
  const end = new AbortController();
  const heard = new Map<string, number>();
  let gaps = 0;
  const listening = (async () => {
    for await (const { type, data } of swarm.events({ after: index, signal: end.signal })) {
      if (type === 'natswarm.gap') gaps += 1;
      const [, kind, action] = type.split('.');
      const change = `${action} ${String(data['name'])}`;
      if (kind === 'service') heard.set(change, (heard.get(change) ?? 0) + 1);
    }
  })();
  const acknowledged: string[] = [];
  const there = new Set<string>();
  let isOver = false;
  const write = async (writer: number): Promise<void> => {
    for (let n = 0; !isOver; n++) {
      const Name = `w${writer}-${n}`;
      const TaskTemplate = { ContainerSpec: { Image: 'none' } };
      const spec = { Name, TaskTemplate, Mode: { Replicated: { Replicas: 0 } } };
      await swarm.request('service.create', { spec });
      acknowledged.push(`created ${Name}`);
      there.add(Name);
      const old = `w${writer}-${n - kept}`;
      if (!there.delete(old)) continue;
      await swarm.request('service.remove', { id: old });
      acknowledged.push(`removed ${old}`);
    }
  };
  const writing = Promise.all(Array.from({ length: writers }, (_, writer) => write(writer)));
  const more = async (what: string): Promise<void> => {
    const before = acknowledged.length;
    const isEnough = (): boolean => acknowledged.length >= before + changesEach;
    await Promise.race([writing, until(isEnough, patient(20_000), what)]);
  };
  for (let loss = 1; loss <= losses; loss++) {
    const leader = await untilManagers(hosts.all);
    await more('answers');
    await leader.killDaemon();
    await more('answers without that leader');
    await leader.startDaemon();
    progress(`${loss} leaders lost, ${acknowledged.length} changes acknowledged`);
  }
  isOver = true;
  await writing;
  const isHeard = (): boolean => acknowledged.every((change) => heard.has(change));
  await until(isHeard, patient(10_000), 'all changes to arrive').catch(() => undefined);
  end.abort();
  await listening;
  const { items } = await swarm.list('service');
  const names = items.map(({ Spec }) => (Spec as { readonly Name: string }).Name);
  return {
    changes: acknowledged.length,
    notOnce: [
      ...names.filter((name) => !there.has(name)),
      ...[...there].filter((name) => names.filter((one) => one === name).length !== 1),
    ],
    notHeard: acknowledged.filter((change) => !heard.has(change)),
    heardTwice: [...heard].flatMap(([change, times]) => (times === 1 ? [] : [change])),
    gaps,
  };
}
