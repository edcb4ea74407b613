/**
 * `npm run bench -- NAME` builds the product into dist/ and the benchmarks into dist-test/ (ignored by git), then runs
 * one benchmark, or compares with an earlier version (`against`). Progress goes to stderr; the last line of stdout is one JSON object with the figures.
 */
import { loadavg } from 'node:os';
import process from 'node:process';

type Bench = (progress: (line: string) => void) => Promise<Record<string, number>>;

/** Each in a file of its own, loaded only when it runs. */
const benches: Readonly<Record<string, () => Promise<{ readonly bench: Bench }>>> = {
  actors: () => import('./actors.ts'),
  alerts: () => import('./alerts.ts'),
  allocate: () => import('./allocate.ts'),
  applications: () => import('./applications.ts'),
  chaos: () => import('./chaos.ts'),
  commands: () => import('./commands.ts'),
  consumers: () => import('./consumers.ts'),
  converge: () => import('./converge.ts'),
  cpu: () => import('./cpu.ts'),
  dashboard: () => import('./dashboard.ts'),
  deploy: () => import('./deploy.ts'),
  encryption: () => import('./encryption.ts'),
  'engine-restart': () => import('./engine-restart.ts'),
  events: () => import('./events.ts'),
  everyday: () => import('./everyday.ts'),
  failover: () => import('./failover.ts'),
  freeze: () => import('./freeze.ts'),
  health: () => import('./health.ts'),
  images: () => import('./images.ts'),
  idle: () => import('./idle.ts'),
  jobs: () => import('./jobs.ts'),
  join: () => import('./join.ts'),
  lists: () => import('./lists.ts'),
  logs: () => import('./logs.ts'),
  passthrough: () => import('./passthrough.ts'),
  powercut: () => import('./powercut.ts'),
  reconnect: () => import('./reconnect.ts'),
  recovery: () => import('./recovery.ts'),
  network: () => import('./network.ts'),
  nodeloss: () => import('./nodeloss.ts'),
  outages: () => import('./outages.ts'),
  scale: () => import('./scale.ts'),
  probes: () => import('./probes.ts'),
  proxy: () => import('./proxy.ts'),
  schedule: () => import('./schedule.ts'),
  'ssh-deploy': () => import('./ssh-deploy.ts'),
  stack: () => import('./stack.ts'),
  start: () => import('./start.ts'),
  starved: () => import('./starved.ts'),
  swarm: () => import('./swarm.ts'),
  'task-cost': () => import('./task-cost.ts'),
  volumes: () => import('./volumes.ts'),
  wake: () => import('./wake.ts'),
};

async function main(name: string, args: readonly string[]): Promise<number> {
  if (name === 'against') return (await import('./against.ts')).against(args);
  const load = Object.hasOwn(benches, name) ? benches[name] : undefined;
  if (load === undefined) {
    process.stderr.write(
      `usage: npm run bench -- ${Object.keys(benches).join('|')}\n   or: npm run bench -- against REF [--times N] [NAME…]\n`,
    );
    return 2;
  }
  const { bench } = await load();
  // of others: what runs beside a benchmark is in its figures
  const [load1 = Number.NaN] = loadavg();
  const figures = await bench((line) => process.stderr.write(`${name}: ${line}\n`));
  process.stdout.write(`${JSON.stringify({ bench: name, load1, ...figures })}\n`);
  return 0;
}

process.exitCode = await main(process.argv[2] ?? '', process.argv.slice(3));
