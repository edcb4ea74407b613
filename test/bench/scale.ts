import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSeconds, type Daemon, residentBytes } from '../support/daemon.ts';
import { until } from '../support/engine.ts';
import { labelCluster } from '../support/swarm-hosts.ts';
import { cpuWhile, type Crowd, managerPids, processesOf, withCrowd } from './crowd.ts';
import { profiled } from './profile.ts';
import { median, timed } from './statistics.ts';

const workers = Number(process.env['SCALE_NODES'] ?? 1_000);
const tasks = Number(process.env['SCALE_TASKS'] ?? 10_000);
const calmMs = 10_000;
/** Until all sessions have the heartbeat of a cluster of this size, which 50 of them take in a second. */
const restMs = 5_000 + Math.min(workers, 1_000) * 20;
const patienceMs = 180_000 + tasks * 5;
const progressEveryMs = 10_000;
/** Between two looks, ms: a look at 10,000 tasks costs the daemon. */
const lookMs = { services: Math.max(50, tasks / 200), tasks: Math.max(250, tasks / 40) } as const;
/**
 * Beyond the usual size, the two threads of all agents are busy for longer than a node may be silent. The leader would declare the
 * nodes down, and their tasks would add to the load.
 */
const heartbeat = workers > 1_000 || tasks > 10_000 ? '2m' : undefined;
const lists = 5;
/** With a digest, as the docker CLI sends images of a registry. */
const image = `sleep@sha256:${'0'.repeat(64)}`;
/** Nobody but the workers runs tasks: the daemon's own engine is simulated in the daemon's process. */
const placement = { Constraints: ['node.role == worker'] };

/**
 * One manager and 1,000 workers in two processes, real agents with simulated containers. Of a service with 1,000 and one
 * with 10,000 replicas: from its POST until `ServiceStatus` counts all as running (`s1k`, `s10k`), and from its DELETE
 * until GET /tasks is empty; the CPU that a task of the 10,000 costs each side, from POST to RUNNING; GET /tasks of all
 * of them; what standing still takes of a core (daemon and nats-server).
 */
export const bench = (progress: (line: string) => void): Promise<Record<string, number>> =>
  withCrowd('scale', workers, async (daemon, crowd, addr) => {
    // how fast it can be, not how fast it may be
    await labelCluster(daemon, { 'natswarm.joins.rate': '100000' });
    if (heartbeat !== undefined)
      await daemon.mustDocker('swarm', 'update', `--dispatcher-heartbeat=${heartbeat}`);
    const before = cpuSeconds(managerPids(daemon));
    const join1kS = await profiled('join', processesOf(daemon, crowd), () =>
      crowd.join(daemon, addr),
    );
    const cpuMsPerJoin = ((cpuSeconds(managerPids(daemon)) - before) * 1_000) / workers;
    progress(`${workers} workers are ready after ${join1kS.toFixed(1)} s`);
    return { ...(await measure(daemon, crowd, progress)), join1kS, cpuMsPerJoin };
  });

async function measure(
  daemon: Daemon,
  crowd: Crowd,
  progress: (line: string) => void,
): Promise<Record<string, number>> {
  await sleep(restMs);
  const standing = await profiled('idle', processesOf(daemon, crowd), () =>
    cpuWhile(managerPids(daemon), () => sleep(calmMs)),
  );
  const idlePercent = (standing / calmMs) * 1e5;
  progress(`standing still: ${idlePercent.toFixed(1)} % of a core; ${crowd.takeEvents()}`);
  const small = await round(daemon, crowd, 1_000, progress);
  progress(`1k: ${JSON.stringify(small)}; ${crowd.takeEvents()}`);
  const large = await round(daemon, crowd, tasks, progress);
  progress(`${tasks / 1_000}k: ${JSON.stringify(large)}; ${crowd.takeEvents()}`);
  const localImageS = await secondsOf(() =>
    must(daemon, 'POST', '/services/create', {
      Name: 'local',
      TaskTemplate: { ContainerSpec: { Image: 'sleep' } },
      Mode: { Replicated: { Replicas: 0 } },
    }),
  );
  return {
    s1k: small.seconds,
    s10k: large.seconds,
    removeS1k: small.removeS,
    removeS10k: large.removeS,
    daemonCpuMsPerTask1k: small.daemonMs,
    daemonCpuMsPerTask: large.daemonMs,
    cpuMsPerTask: large.daemonMs + large.natsMs,
    natsCpuMsPerTask: large.natsMs,
    agentCpuMsPerTask: large.agentMs,
    messagesPerTask: large.messages,
    bytesPerTask: large.bytes,
    recordsPerTask: large.records,
    localImageS,
    idlePercent,
    listMs1k: small.listMs,
    listMs10k: large.listMs,
    rssMb: large.rssMb,
    natsRssMb: large.natsRssMb,
  };
}

interface Round {
  readonly seconds: number;
  readonly removeS: number;
  /** CPU for one task from POST to RUNNING, ms: of the daemon, of nats-server, of the agents. */
  readonly daemonMs: number;
  readonly natsMs: number;
  readonly agentMs: number;
  /** For one task in that time: messages from and to agents, bytes of their bodies, records of the log. */
  readonly messages: number;
  readonly bytes: number;
  readonly records: number;
  readonly listMs: number;
  /** Of daemon and nats-server at the end. */
  readonly rssMb: number;
  readonly natsRssMb: number;
}

async function round(
  daemon: Daemon,
  crowd: Crowd,
  replicas: number,
  progress: (line: string) => void,
): Promise<Round> {
  const name = `scale-${replicas}`;
  const sides = [[daemon.pid], [daemon.serverPid()], crowd.pids()] as const;
  const step = (what: string, act: () => Promise<void>): Promise<number> =>
    profiled(`${what}-${replicas}`, processesOf(daemon, crowd), () => secondsOf(act));
  const earlier = await crowd.traffic();
  const before = sides.map(cpuSeconds);
  const seconds = await step('start', async () => {
    await must(daemon, 'POST', '/services/create', {
      Name: name,
      TaskTemplate: { ContainerSpec: { Image: image }, Placement: placement },
      Mode: { Replicated: { Replicas: replicas } },
    });
    let count = 0;
    const show = (): void => progress(`${count} of ${replicas} tasks run; ${crowd.takeEvents()}`);
    const showing = setInterval(show, progressEveryMs);
    const allRun = async (): Promise<boolean> => (count = await running(daemon)) === replicas;
    await until(allRun, patienceMs, 'all to run').finally(() => clearInterval(showing));
  });
  progress(`${replicas} tasks run after ${seconds.toFixed(1)} s`);
  const [daemonMs = 0, natsMs = 0, agentMs = 0] = sides.map(
    (pids, i) => ((cpuSeconds(pids) - (before[i] ?? 0)) * 1_000) / replicas,
  );
  const { messages, bytes } = await crowd.traffic();
  const counts = {
    messages: (messages - earlier.messages) / replicas,
    bytes: (bytes - earlier.bytes) / replicas,
    records: (await recordsSince(daemon)) / replicas,
  };
  const times: number[] = [];
  for (let n = 0; n < lists; n++) times.push(await timed(() => must(daemon, 'GET', '/tasks')));
  const rssMb = residentBytes(managerPids(daemon)) / 2 ** 20;
  const natsRssMb = residentBytes([daemon.serverPid()]) / 2 ** 20;
  const removeS = await step('remove', async () => {
    await must(daemon, 'DELETE', `/services/${name}`);
    await until(() => isEmpty(daemon), patienceMs, 'all tasks to be gone');
  });
  return {
    seconds,
    removeS,
    daemonMs,
    natsMs,
    agentMs,
    ...counts,
    listMs: median(times),
    rssMb,
    natsRssMb,
  };
}

const secondsOf = async (act: () => Promise<unknown>): Promise<number> =>
  (await timed(act)) / 1_000;

/** The answer's text; throws what the API said instead. */
async function must(daemon: Daemon, method: string, path: string, body?: object): Promise<string> {
  const { status, text } = await daemon.api(method, `/v1.51${path}`, body);
  if (status >= 300) throw new Error(`${method} ${path}: ${status} ${text}`);
  return text;
}

/** Records from the one that made the service to the last one that changed a task. */
async function recordsSince(daemon: Daemon): Promise<number> {
  const newest = async (path: string): Promise<number> =>
    (JSON.parse(await must(daemon, 'GET', path)) as { Version: { Index: number } }[]).reduce(
      (most, { Version }) => Math.max(most, Version.Index),
      0,
    );
  return (await newest('/tasks')) - (await newest('/services'));
}

async function isEmpty(daemon: Daemon): Promise<boolean> {
  await sleep(lookMs.tasks);
  return (await must(daemon, 'GET', '/tasks')).trim() === '[]';
}

async function running(daemon: Daemon): Promise<number> {
  await sleep(lookMs.services);
  const services = JSON.parse(await must(daemon, 'GET', '/services?status=true')) as readonly {
    readonly ServiceStatus: { readonly RunningTasks: number };
  }[];
  return services[0]?.ServiceStatus.RunningTasks ?? 0;
}
