import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type ActorRefFrom, createActor, waitFor } from 'xstate';
import { serviceActor, Swarm } from '../../sdk/mod.ts';
import { letIn } from '../support/bus-clients.ts';
import { type OneManager, withManager } from '../support/one-manager.ts';
import { changingEach, duringBurst } from './actors-busy.ts';
import { entry } from './idle.ts';
import { median } from './statistics.ts';

const actors = 1_000;
const rounds = 10;
const busyRounds = 5;
const patienceMs = 300_000;
const restMs = 2_000;

type ServiceActor = ActorRefFrom<typeof serviceActor>;

/** What is really in use, MB: what was stopped just before has come to its end by then. */
async function usedMb(): Promise<number> {
  await sleep(restMs);
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  const { heapUsed, external } = process.memoryUsage();
  return (heapUsed + external) / 2 ** 20;
}

/** 1,000 services as actors of one program, and 10,000 that are started and stopped. Containers are simulated. */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const act = async ({ daemon, dir }: OneManager): Promise<Record<string, number>> => {
    const swarm = await Swarm.connect(await letIn(daemon.socket, dir, 'actors', 'services'));
    const program = await letIn(daemon.socket, dir, 'program', 'read');
    try {
      return {
        ...(await measure(swarm, progress)),
        ...(await measureBusy(swarm, program, progress)),
      };
    } finally {
      await swarm.close();
    }
  };
  return withManager('actors', act, { netns: '', entry });
}

async function measure(
  swarm: Swarm,
  progress: (line: string) => void,
): Promise<Record<string, number>> {
  const names = Array.from({ length: actors }, (_, n) => `s${n}`);
  const TaskTemplate = { ContainerSpec: { Image: 'none' } };
  const Mode = { Replicated: { Replicas: 0 } };
  await Promise.all(
    names.map((Name) =>
      swarm.request('service.create', { spec: { Name, TaskTemplate, Mode, Labels: {} } }),
    ),
  );
  const start = async (): Promise<readonly ServiceActor[]> => {
    const all = names.map((name) => createActor(serviceActor, { input: { swarm, name } }).start());
    const isConverged = (actor: ServiceActor) =>
      waitFor(actor, (state) => state.matches('converged'), { timeout: patienceMs });
    await Promise.all(all.map(isConverged));
    return all;
  };
  const stop = (all: readonly ServiceActor[]): void => {
    for (const actor of all) actor.stop();
  };
  // what is made once is no leak
  stop(await start());
  const before = await usedMb();
  const began = performance.now();
  const running = await start();
  const convergedS = (performance.now() - began) / 1_000;
  const mb = (await usedMb()) - before;
  progress(`${actors} actors: ${mb.toFixed(0)} MB, converged after ${convergedS.toFixed(1)} s`);
  stop(running);
  for (let round = 1; round < rounds; round++) stop(await start());
  const leakMb = (await usedMb()) - before;
  progress(`${rounds * actors} were started and stopped: ${leakMb.toFixed(1)} MB more`);
  return { mb, convergedS, leakMb };
}

/** @param swarm has the services s0 to s999 */
async function measureBusy(
  swarm: Swarm,
  identity: string,
  progress: (line: string) => void,
): Promise<Record<string, number>> {
  const all = [];
  for (let round = 1; round <= busyRounds; round++) {
    const costs = {
      one: await duringBurst(swarm, identity, { actors: 1, awaited: 1 }),
      many: await duringBurst(swarm, identity, { actors: 1_000, awaited: 1 }),
      consumer: await duringBurst(swarm, identity, { actors: 1, awaited: 1, hasConsumer: true }),
      hundred: await changingEach(swarm, identity, 100),
      thousand: await changingEach(swarm, identity, 1_000),
    };
    const texts = Object.entries(costs).map(([name, { cpuMs }]) => `${name} ${cpuMs.toFixed(0)}`);
    progress(`round ${round}, ms of CPU: ${texts.join(', ')}`);
    all.push(costs);
  }
  return {
    burstRatio: median(all.map(({ one, many }) => many.cpuMs / one.cpuMs)),
    burstBlockMs: Math.max(...all.map(({ many }) => many.blockMs)),
    changesRatio: median(all.map(({ hundred, thousand }) => thousand.cpuMs / hundred.cpuMs)),
    lostLeases: all.reduce((sum, { consumer }) => sum + consumer.lostLeases, 0),
  };
}
