// Deploys applications side by side, leaves them alone, updates them and rolls them back, under requests. It only records the
// results, so that the benchmark can also measure a release that fails.

import { writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CommandResult, SLEEP } from '../engine.ts';
import { SiteSwarm } from '../sites.ts';
import type { Sessions } from './clients.ts';
import { type Container, recordAlerts, recordContainers } from './observers.ts';
import { type Application, runtime, type StepName } from './table.ts';

/** Long enough for a second round of probes, and for three exits of the periodic worker. */
const idleMs = 90_000;
/** Simultaneous commands would starve the daemon on two cores. */
const staggerMs = 3_000;
const requestIntervalMs = 500;
const deployTimeoutS = 180;

export interface Step {
  readonly name: StepName;
  readonly code: number;
  readonly output: string;
  readonly warnings: readonly string[];
  readonly requests: number;
  readonly failures: readonly string[];
  readonly slowestMs: number;
  readonly durationMs: number;
}

export interface Outcome {
  readonly steps: readonly Step[];
  /** Of the containers that the engine has started, in order and without repetitions. */
  readonly versions: readonly string[];
  readonly restarts: number;
  readonly alerts: readonly string[];
}

export interface Results {
  readonly outcomes: Readonly<Record<string, Outcome>>;
  /** Those that name no application. */
  readonly otherAlerts: readonly string[];
  readonly loggedErrors: readonly unknown[];
}

function projectOf({ name, command, client, labels, kind }: Application, version: string): object {
  const app = {
    ...runtime,
    image: SLEEP,
    command: command(version),
    environment: { ...runtime.environment, VERSION: version },
    labels: { version, ...labels, ...(client && { 'natswarm.http.host': `${name}.example.org` }) },
    ...(client && { expose: [8_000] }),
    ...(kind !== 'job' && { restart: 'always' }),
    deploy: {
      mode: kind === 'job' ? 'replicated-job' : 'replicated',
      placement: { constraints: ['node.role==worker'] },
    },
  };
  return { services: { app, ...(kind === 'periodic' && earlierProject.services) } };
}

/** A rollback that skips the periodic worker's release restores this one, and so removes the worker. */
const earlierProject = { services: { other: { image: SLEEP } } };

interface Response {
  readonly failure?: string;
  readonly ms: number;
}

function stepOf(
  name: StepName,
  { code, stdout, stderr }: CommandResult,
  responses: readonly Response[],
  durationMs: number,
): Step {
  const output = stdout + stderr;
  return {
    name,
    code,
    output,
    warnings: output.split('\n').filter((line) => /\bwarning\b|visitors wait/i.test(line)),
    requests: responses.length,
    failures: responses.flatMap(({ failure }) => failure ?? []),
    slowestMs: Math.round(Math.max(0, ...responses.map(({ ms }) => ms))),
    durationMs: Math.round(durationMs),
  };
}

async function runSteps(swarm: SiteSwarm, application: Application): Promise<readonly Step[]> {
  const { name, client } = application;
  // With a TLS handshake for each request, this process would fall behind on a busy machine.
  const agent = new Agent({ keepAlive: true });
  const target = { ...swarm.at(name, '/api'), agent };
  // The timeout applies to the services, and again to their sites.
  const natswarm = (...args: string[]): Promise<CommandResult> =>
    swarm.manager.daemon.natswarm(
      { timeoutMs: 3_000 * deployTimeoutS },
      ...args,
      `--timeout=${deployTimeoutS}s`,
      name,
    );
  const deploy = (project: object): Promise<CommandResult> => {
    const file = join(swarm.hosts.dir, `${name}.yaml`);
    writeFileSync(file, JSON.stringify(project));
    return natswarm('deploy', '-f', file, '--resolve-image=never');
  };
  const request = async (...versions: string[]): Promise<readonly Response[]> => {
    if (client === undefined) return [];
    const startedAt = performance.now();
    const result = await client(target).catch(String);
    const ms = performance.now() - startedAt;
    return [
      versions.includes(result) ? { ms } : { ms, failure: `unexpected response: ${result.trim()}` },
    ];
  };

  const steps: Step[] = [];
  let sessions: Sessions | undefined;
  /** Either version may respond during the work, and only `to` after it. */
  const step = async (
    stepName: StepName,
    from: string | undefined,
    to: string,
    work: () => Promise<CommandResult>,
  ): Promise<void> => {
    const pending: Promise<readonly Response[]>[] = [];
    const startedAt = performance.now();
    const timer =
      from === undefined
        ? undefined
        : setInterval(() => pending.push(request(from, to)), requestIntervalMs);
    const result = await work().finally(() => clearInterval(timer));
    const durationMs = performance.now() - startedAt;
    const responses = (await Promise.all([...pending, request(to)])).flat();
    await sessions
      ?.untilConnectedTo(to)
      .catch((error: unknown) => responses.push({ failure: String(error), ms: 0 }));
    steps.push(stepOf(stepName, result, responses, durationMs));
  };

  await swarm.pebble.resolve(`${name}.example.org`, swarm.manager.ip);
  try {
    if (application.kind === 'periodic')
      await step('history', undefined, '0', () => deploy(earlierProject));
    await step('deploy', undefined, '1', () => deploy(projectOf(application, '1')));
    sessions = application.sessions?.(target);
    await step('idle', '1', '1', () => sleep(idleMs, { code: 0, stdout: '', stderr: '' }));
    await step('update', '1', '2', () => deploy(projectOf(application, '2')));
    await step('rollback', '2', '1', () => natswarm('release', 'rollback'));
  } finally {
    sessions?.close();
    agent.destroy();
  }
  return steps;
}

function startsOf(
  { name, kind }: Application,
  containers: Iterable<Container>,
): Pick<Outcome, 'versions' | 'restarts'> {
  const own = [...containers].filter(({ service }) => service === `${name}_app`);
  const isRepeated = ({ version }: Container, index: number): boolean =>
    own[index + 1]?.version === version;
  const isByDesign = ({ exitCode }: Container): boolean => kind === 'periodic' && exitCode === '0';
  return {
    versions: own.filter((one, index) => !isRepeated(one, index)).map(({ version }) => version),
    restarts: own.filter((one, index) => isRepeated(one, index) && !isByDesign(one)).length,
  };
}

const mentions = (alert: string, name: string): boolean => alert.split(/[\W_]/).includes(name);

/** Each application is a stack on the worker of a new swarm, behind the manager's proxy. */
export async function runApplications(applications: readonly Application[]): Promise<Results> {
  const swarm = await SiteSwarm.create(2);
  const end = new AbortController();
  try {
    await swarm.start();
    const fired = await recordAlerts(swarm, end.signal);
    const containers = await recordContainers(swarm.hosts.host(2), end.signal);
    const steps = await Promise.all(
      applications.map((one, index) => sleep(index * staggerMs).then(() => runSteps(swarm, one))),
    );
    const alerts = [...fired.values()];
    const outcomes = applications.map((one, index): [string, Outcome] => [
      one.name,
      {
        steps: steps[index] as readonly Step[],
        ...startsOf(one, containers.values()),
        alerts: alerts.filter((alert) => mentions(alert, one.name)),
      },
    ]);
    return {
      outcomes: Object.fromEntries(outcomes),
      otherAlerts: alerts.filter(
        (alert) => !applications.some(({ name }) => mentions(alert, name)),
      ),
      loggedErrors: swarm.hosts.loggedErrors(),
    };
  } finally {
    end.abort();
    await swarm.stop();
  }
}
