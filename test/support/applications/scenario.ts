// Deploys applications side by side, leaves them alone, updates them and rolls them back, under requests. It only records the
// results, so that the benchmark can also measure a release that fails.

import { setMaxListeners } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CommandResult, SLEEP } from '../engine.ts';
import { SiteSwarm } from '../sites.ts';
import type { Sessions } from './clients.ts';
import { type Alert, type Container, recordAlerts, recordContainers } from './observers.ts';
import { type FaultyRegistry, insecureRegistries, startFaultyRegistry } from './faulty-registry.ts';
import { type Application, runtime, type StepName } from './table.ts';

/** Long enough for a second round of probes, and for three exits of the periodic worker. */
const idleMs = 90_000;
/** Simultaneous commands would starve the daemon on two cores. */
const staggerMs = 3_000;
const requestIntervalMs = 500;
const deployTimeoutS = 180;
/** An alert is due after a minute. Releases up to 0.3 send none for a closed probe. */
const alertTimeoutMs = 150_000;
const noCommand: CommandResult = { code: 0, stdout: '', stderr: '' };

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

export const expectedCodeOf = ({ name }: Step): number => (name === 'badDeploy' ? 1 : 0);

export interface Outcome {
  readonly steps: readonly Step[];
  /** Of the containers that the engine has started, in order and without repetitions. */
  readonly versions: readonly string[];
  readonly restarts: number;
  /** The alerts that the application's row gives no reason for. */
  readonly falseAlerts: readonly string[];
  readonly trueAlerts: readonly string[];
}

export interface Results {
  readonly outcomes: Readonly<Record<string, Outcome>>;
  /** Those that name no application. */
  readonly otherAlerts: readonly string[];
  readonly loggedErrors: readonly unknown[];
}

function projectOf(
  { name, command, client, labels, kind }: Application,
  version: string,
  image = SLEEP,
): object {
  const app = {
    ...runtime,
    image,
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

/** Waits for an alert. A missing one is a result to record, so the timeout is not an error. */
async function waitForAlert(hasAlert: () => boolean): Promise<CommandResult> {
  const deadline = performance.now() + alertTimeoutMs;
  while (!hasAlert() && performance.now() < deadline) await sleep(requestIntervalMs);
  return noCommand;
}

async function runSteps(
  swarm: SiteSwarm,
  application: Application,
  registry: FaultyRegistry | undefined,
  hasAlert: () => boolean,
): Promise<readonly Step[]> {
  const { name, client, badDeploy, brokenResponses } = application;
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
  const deploy = (project: object, ...flags: string[]): Promise<CommandResult> => {
    const file = join(swarm.hosts.dir, `${name}.yaml`);
    writeFileSync(file, JSON.stringify(project));
    return natswarm(
      'deploy',
      '-f',
      file,
      `--resolve-image=${registry ? 'always' : 'never'}`,
      ...flags,
    );
  };
  const deployVersion = (version: string, ...flags: string[]): Promise<CommandResult> => {
    registry?.beforeDeploy(version);
    return deploy(projectOf(application, version, registry?.imageOf(version)), ...flags);
  };
  const request = async (...versions: string[]): Promise<readonly Response[]> => {
    if (client === undefined) return [];
    const startedAt = performance.now();
    const result = await client(target).catch(String);
    const ms = performance.now() - startedAt;
    const expected = versions.map((version) => brokenResponses?.[version] ?? version);
    return [
      expected.includes(result) ? { ms } : { ms, failure: `unexpected response: ${result.trim()}` },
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
    await step('deploy', undefined, '1', () => deployVersion('1'));
    sessions = application.sessions?.(target);
    await step('idle', '1', '1', () => sleep(idleMs, noCommand));
    await step('update', '1', '2', () => deployVersion('2'));
    if (application.beginsToClose) await step('alert', '2', '2', () => waitForAlert(hasAlert));
    if (badDeploy) await step('badDeploy', '2', '2', () => deployVersion('3', ...badDeploy.flags));
    // Scripts run `deploy || release rollback`, which must keep the version that ran before the failed deploy.
    await step('rollback', '2', badDeploy ? '2' : '1', () => natswarm('release', 'rollback'));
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

const mentions = ({ text }: Alert, name: string): boolean => text.split(/[\W_]/).includes(name);

function alertsOf(
  { name, beginsToClose, badDeploy }: Application,
  alerts: Iterable<Alert>,
): Pick<Outcome, 'trueAlerts' | 'falseAlerts'> {
  const own = [...alerts].filter((alert) => mentions(alert, name));
  const isTrue = ({ kind }: Alert): boolean =>
    (kind === 'domain-failing' && beginsToClose === true) ||
    (kind === 'release-failed' && badDeploy !== undefined);
  return {
    trueAlerts: own.filter(isTrue).map(({ text }) => text),
    falseAlerts: own.filter((alert) => !isTrue(alert)).map(({ text }) => text),
  };
}

/** Each application is a stack on the worker of a new swarm, behind the manager's proxy. */
export async function runApplications(applications: readonly Application[]): Promise<Results> {
  const swarm = await SiteSwarm.create(2, { engineArgs: [insecureRegistries] });
  const end = new AbortController();
  // Each registry adds two listeners.
  setMaxListeners(0, end.signal);
  try {
    await swarm.start();
    const registries = new Map<string, FaultyRegistry>();
    for (const { name, pullFault } of applications)
      if (pullFault) registries.set(name, await startFaultyRegistry(swarm, pullFault, end.signal));
    const fired = await recordAlerts(swarm, end.signal);
    const containers = await recordContainers(swarm.hosts.host(2), end.signal);
    const steps = await Promise.all(
      applications.map(async (one, index) => {
        const hasAlert = (): boolean => alertsOf(one, fired.values()).trueAlerts.length > 0;
        await sleep(index * staggerMs);
        return runSteps(swarm, one, registries.get(one.name), hasAlert);
      }),
    );
    const alerts = [...fired.values()];
    const outcomes = applications.map((one, index): [string, Outcome] => [
      one.name,
      {
        steps: steps[index] as readonly Step[],
        ...startsOf(one, containers.values()),
        ...alertsOf(one, alerts),
      },
    ]);
    return {
      outcomes: Object.fromEntries(outcomes),
      otherAlerts: alerts
        .filter((alert) => !applications.some(({ name }) => mentions(alert, name)))
        .map(({ text }) => text),
      loggedErrors: swarm.hosts.loggedErrors(),
    };
  } finally {
    end.abort();
    await swarm.stop();
  }
}
