import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Swarm } from '../../sdk/mod.ts';
import { letIn } from '../support/bus-clients.ts';
import { startHosts } from '../support/hosts.ts';
import { startSystem, type System } from '../support/outages/systems.ts';
import { range } from '../support/tier.ts';
import { type RunJob, withDockerode, withSdk } from './jobs.ts';
import { profilerArgs } from './profile.ts';
import { timed } from './statistics.ts';
import { Cluster, poll } from './swarm/cluster.ts';
import {
  deployStack,
  idleUse,
  logBytes,
  logsMs,
  medianOf,
  startTalkers,
  steps,
} from './swarm/steps.ts';

/** Three managers and a worker of one system. */
export interface Contender {
  readonly cluster: Cluster;
  readonly runJob: RunJob;
  readonly progress: (line: string) => void;
  stop(): Promise<void>;
}

interface Row {
  readonly prepare?: (contender: Contender) => Promise<unknown>;
  /** Returns the figure of one round. Less is better. */
  readonly measure: (contender: Contender, round: number) => Promise<number>;
  /** Removes what the round has created. */
  readonly cleanUp?: (contender: Contender, round: number) => Promise<void>;
}

export async function startContender(
  system: System,
  progress: Contender['progress'],
): Promise<Contender> {
  const hosts = await startHosts(4, { nodeArgs: profilerArgs });
  let swarm: Swarm | undefined;
  const stop = async (): Promise<void> => {
    await swarm?.close();
    await hosts.down();
  };
  try {
    await Promise.all([hosts.loadImage(), ...hosts.all.map((host) => startSystem(system, host))]);
    const cluster = new Cluster(hosts, system);
    await steps['form']?.(cluster, progress);
    const { socket } = cluster.endpoint();
    if (system === 'swarm')
      return { cluster, runJob: withDockerode(socket, progress), progress, stop };
    await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
    swarm = await Swarm.connect(await letIn(socket, hosts.dir, 'bench', 'services'));
    return { cluster, runJob: withSdk(swarm), progress, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Waits until no engine has the stack's network, so that its removal does not slow the next round. */
async function removeStack(cluster: Cluster, name: string): Promise<void> {
  await cluster.clear();
  await cluster.send('DELETE', `/networks/${name}_default`);
  for (const { engine } of cluster.hosts.all)
    await poll(
      async () => (await engine.mustDocker('network', 'ls', '-q', `--filter=name=${name}_`)) === '',
    );
}

export const rows: Readonly<Record<string, Row>> = {
  deploy: {
    measure: ({ cluster }, round) => timed(() => deployStack(cluster, `shop${round}`)),
    cleanUp: ({ cluster }, round) => removeStack(cluster, `shop${round}`),
  },
  jobs: {
    measure: ({ runJob }, round) =>
      timed(() =>
        Promise.all(
          range(0, 20).map(async (lane) => {
            for (const turn of range(0, 2)) await runJob(`job-${round}-${lane}-${turn}`);
          }),
        ),
      ),
  },
  tasks: {
    measure: ({ cluster }) =>
      timed(() => cluster.create('web', 30).then(() => cluster.untilRunning(30))),
    cleanUp: ({ cluster }) => cluster.clear(),
  },
  logs: {
    prepare: ({ cluster }) => startTalkers(cluster),
    measure: ({ cluster, progress }) => logsMs(cluster, 'web', logBytes, 5, progress),
  },
  request: {
    prepare: ({ cluster }) => startTalkers(cluster),
    measure: ({ cluster }) => medianOf(300, () => cluster.get('/containers/json')),
  },
  rest: {
    async prepare({ cluster }) {
      await deployStack(cluster, 'rest', 2);
      await sleep(20_000);
    },
    measure: async ({ cluster }) => (await idleUse(cluster, 10_000, () => undefined)).cpu[0],
  },
};
