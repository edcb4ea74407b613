import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import Docker from 'dockerode';
import type { ApiTask } from '../../domain/model/docker-api.ts';
import { Swarm } from '../../sdk/mod.ts';
import { letIn } from '../support/bus-clients.ts';
import { SLEEP } from '../support/engine.ts';
import { type Hosts, startHosts } from '../support/hosts.ts';
import { startSystem, type System } from '../support/outages/systems.ts';
import { untilManagers } from '../support/swarm-hosts.ts';
import { measureOutput } from './job-output.ts';
import { median, timed } from './statistics.ts';
import { Cluster } from './swarm/cluster.ts';
import { steps } from './swarm/steps.ts';

type Progress = (line: string) => void;
/** Runs a job that prints its name, and returns its logs. Neither system removes the job. */
export type RunJob = (name: string) => Promise<string>;
type Times = Readonly<Record<'one' | 'batch', number>>;

const timeoutMs = 120_000;
const containerOf = (name: string): { Image: string; Args: string[] } => ({
  Image: SLEEP,
  Args: ['echo', name],
});

export async function bench(progress: Progress): Promise<Record<string, number>> {
  const ours = await measureNatswarm((line) => progress(`natswarm: ${line}`));
  const theirs = await measureSwarm((line) => progress(`swarm: ${line}`));
  const engine = await measureEngines((line) => progress(`engines: ${line}`));
  return {
    oneMs: ours.one,
    swarmOneMs: theirs.one,
    oneRatio: ours.one / theirs.one,
    engineOneRatio: engine.one / theirs.one,
    engineBatchRatio: engine.batch / theirs.batch,
    batchMs: ours.batch,
    swarmBatchMs: theirs.batch,
    batchRatio: ours.batch / theirs.batch,
    outputRatio: ours.outputRatio,
  };
}

/** Starts three managers and one worker for the duration of `use`. */
async function withCluster<T>(
  system: System,
  progress: Progress,
  use: (hosts: Hosts) => Promise<T>,
): Promise<T> {
  const hosts = await startHosts(4);
  try {
    await Promise.all([hosts.loadImage(), ...hosts.all.map((host) => startSystem(system, host))]);
    await steps['form']?.(new Cluster(hosts, system), progress);
    return await use(hosts);
  } finally {
    await hosts.down();
  }
}

function measureSwarm(progress: Progress): Promise<Times> {
  return withCluster('swarm', progress, (hosts) =>
    timeJobs(withDockerode(hosts.host(1).engine.socket, progress), progress),
  );
}

function measureNatswarm(progress: Progress): Promise<Times & { outputRatio: number }> {
  return withCluster('natswarm', progress, async (hosts) => {
    const { socket } = hosts.host(1).daemon;
    await untilManagers(hosts.all.slice(0, 3));
    await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
    const swarm = await Swarm.connect(await letIn(socket, hosts.dir, 'bench', 'services'));
    try {
      const times = await timeJobs(withSdk(swarm), progress);
      return { ...times, outputRatio: await measureOutput(swarm, socket, progress) };
    } finally {
      await swarm.close();
    }
  });
}

/** The same containers without an orchestrator, which no system can beat. */
async function measureEngines(progress: Progress): Promise<Times> {
  const hosts = await startHosts(4);
  let turn = 0;
  try {
    await hosts.loadImage();
    return await timeJobs(async (name) => {
      const { socket: socketPath } = hosts.host(1 + (turn++ % hosts.all.length)).engine;
      const { Image, Args: Cmd } = containerOf(name);
      const container = await new Docker({ socketPath, host: '' }).createContainer({ Image, Cmd });
      await container.start();
      await container.wait();
      return (await container.logs({ stdout: true })).subarray(8).toString();
    }, progress);
  } finally {
    await hosts.down();
  }
}

async function timeJobs(runJob: RunJob, progress: Progress): Promise<Times> {
  let started = 0;
  const run = async (count: number, concurrency: number): Promise<void> => {
    const end = started + count;
    const work = async (): Promise<void> => {
      while (started < end) {
        const name = `job-${started++}`;
        const logs = await runJob(name);
        if (logs !== `${name}\n`) throw new Error(`${name} printed ${JSON.stringify(logs)}`);
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
  };
  // Warm-up: an engine's first container is slower.
  await run(8, 8);
  const singles: number[] = [];
  while (singles.length < 15) singles.push(await timed(() => run(1, 1)));
  progress(`one job: ${singles.map(Math.round).join(' ')} ms`);
  const batch = await timed(() => run(200, 20));
  progress(`200 jobs: ${Math.round(batch)} ms`);
  return { one: median(singles), batch };
}

export function withSdk(swarm: Swarm): RunJob {
  return async (name) => {
    const spec = { TaskTemplate: { ContainerSpec: containerOf(name) } };
    const result = await swarm.runJob(name, { spec, timeoutMs });
    if (result.outcome !== 'succeeded' || !result.logsComplete)
      throw new Error(`${name}: ${JSON.stringify(result)}`);
    return result.logs.map(({ text }) => `${text}\n`).join('');
  };
}

export function withDockerode(socketPath: string, progress: Progress): RunJob {
  // The empty host overrides DOCKER_HOST.
  const docker = new Docker({ socketPath, host: '', version: 'v1.47' });
  return async (name) => {
    const deadline = performance.now() + timeoutMs;
    await docker.createService({
      Name: name,
      Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
      TaskTemplate: { ContainerSpec: containerOf(name), RestartPolicy: { Condition: 'none' } },
    });
    const filters = JSON.stringify({ service: [name] });
    for (;;) {
      await sleep(100);
      const tasks = (await docker.listTasks({ filters })) as readonly ApiTask[];
      if (tasks.some(({ Status }) => Status.State === 'complete')) break;
      if (performance.now() > deadline) throw new Error(`${name}: ${JSON.stringify(tasks)}`);
    }
    // Swarm's log responses can stall. Each retry is reported, because it counts in Swarm's time.
    while (performance.now() < deadline) {
      const options = { stdout: true, stderr: true, abortSignal: AbortSignal.timeout(5_000) };
      const frame: unknown = await docker.getService(name).logs(options).catch(String);
      // Without `follow`, dockerode returns a buffer: an 8-byte header and the line.
      if (Buffer.isBuffer(frame) && frame.includes(name)) return frame.subarray(8).toString();
      progress(`retrying the logs of ${name}: ${String(frame)}`);
      await sleep(100);
    }
    throw new Error(`${name}: no logs`);
  };
}
