// Twelve troubles of a real cluster, each seen in three places, in words that say what to do: on the live page, as an alert of the
// example's rules, and in `natswarm doctor` or the docker CLI. Only the manager with an old certificate is made up.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join as pathOf } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { listenMetrics } from '../../api/metrics/listen.ts';
import { Metrics } from '../../api/metrics/metrics.ts';
import type { Changes, ProblemRow } from '../../api/watch/rows.ts';
import { readNodeMetrics } from '../../daemon/node-metrics.ts';
import { NodeFiles } from '../../daemon/node/node-files.ts';
import type { Finding } from '../../domain/model/finding.ts';
import type { Problem } from '../../domain/monitoring/problems/problem.ts';
import { problems } from '../../domain/monitoring/problems/problems.ts';
import { Authority, createCluster, generateKeys } from '../../pki/mod.ts';
import { stopwatches } from '../../lib/stopwatch.ts';
import { builtEntry } from '../support/daemon.ts';
import { SLEEP, until } from '../support/engine.ts';
import { freePort } from '../support/free-port.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { projectRoot } from '../support/project-files.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';

const day = 86_400_000;
const dir = mkdtempSync(pathOf(tmpdir(), 'natswarm-troubles-'));
const ends: (() => unknown)[] = [() => rmSync(dir, { recursive: true })];
let hosts: Hosts;
/** A manager: everything runs here and is seen from here. */
let one: Host;
/** Managers. */
let two: Host;
let three: Host;
let worker: Host;
/** What an open live page shows. */
let page: readonly ProblemRow[] = [];
/** The state directory of a manager that is made up, and what its page shows. */
const aged = pathOf(dir, 'aged');
let pageOfAged: readonly Problem[] = [];
const targets: string[] = [];
/** Prometheus' port. */
let port: number;

interface Row {
  readonly trouble: string;
  readonly cause: () => Promise<unknown>;
  /** Caused when the others were seen, because it hides them. */
  readonly isLast?: true;
  readonly page: RegExp;
  readonly alert: string;
  /** Shows the errors of this service's tasks; `natswarm doctor` otherwise. */
  readonly service?: string;
  /** For `natswarm doctor`: a state directory that is made up. */
  readonly stateDir?: string;
  readonly says: RegExp;
}

const create = (name: string, flags: readonly string[], ...command: string[]): Promise<string> => {
  const given = ['--detach', '--quiet', '--no-resolve-image', `--name=${name}`, ...flags];
  return one.mustDocker('service', 'create', ...given, SLEEP, ...command);
};
const here = '--constraint=node.hostname==h1';
const noRestart = '--restart-condition=none';

const table: readonly Row[] = [
  {
    trouble: 'a scheduled job missed a run',
    cause: () =>
      create('report', ['--mode=replicated-job', '--label=natswarm.schedule=*/10 * * * * *', here]),
    page: /^report missed a run\. The previous run has not finished\./m,
    alert: 'SwarmRunMissed',
    says: /report: missed a run → The previous run has not finished/,
  },
  {
    trouble: 'a job was given up',
    cause: () => create('backup', ['--mode=replicated-job', noRestart, here], 'sh', '-c', 'exit 3'),
    page: /^backup has 1 failed task\. backup\.\w+ exited with code 3\. Run it again with docker service update --force backup/m,
    alert: 'SwarmJobFailed',
    service: 'backup',
    says: /non-zero exit \(3\)/,
  },
  {
    trouble: 'a service cannot be placed',
    cause: () => create('lost', ['--constraint=node.labels.gpu==yes']),
    page: /^lost has 0\/1 replicas running\. 1 task is waiting for a node with node\.labels\.gpu ?== ?yes/m,
    alert: 'SwarmTasksWithoutNode',
    service: 'lost',
    says: /no suitable node \(.*scheduling constraints not satisfied/,
  },
  {
    trouble: 'a service has too few tasks',
    cause: () =>
      create(
        'short',
        ['--replicas=2', '--env=SLOT={{.Task.Slot}}', noRestart, here],
        'sh',
        '-c',
        'test $SLOT = 1 && exec sleep 1000; exit 4',
      ),
    page: /^short has 1\/2 replicas running\. 1 task is not restarted because of the restart policy: short\.2 exited with code 4/m,
    alert: 'SwarmServiceShort',
    service: 'short',
    says: /non-zero exit \(4\)/,
  },
  {
    trouble: 'tasks fail again and again',
    cause: () => create('loop', ['--restart-delay=1s', here], 'sh', '-c', 'exit 5'),
    page: /^loop is in a restart loop \(1\/1 tasks failing\)\. loop\.1 exited with code 5.*Read docker service logs loop/m,
    alert: 'SwarmTasksFail',
    service: 'loop',
    says: /non-zero exit \(5\)/,
  },
  {
    trouble: 'an update stopped',
    cause: async () => {
      await create('web', [here], 'sleep', '1000');
      const isUp = async (): Promise<boolean> =>
        (await one.mustDocker('service', 'ls', '--filter=name=web')).includes('1/1');
      await until(isUp, 30_000, 'web to run');
      await one.mustDocker(
        'service',
        'update',
        '--detach',
        '--quiet',
        '--args=sh -c "exit 6"',
        'web',
      );
    },
    page: /^web update stopped at 0 of 1\. web\.1 exited with code 6\. Update again, or use docker service rollback web/m,
    alert: 'SwarmUpdateStopped',
    service: 'web',
    says: /non-zero exit \(6\)/,
  },
  {
    trouble: 'the disk of a manager is almost full',
    cause: async () => {
      const { bavail, blocks, bsize } = statfsSync(stateOfOne());
      const fill = pathOf(stateOfOne(), 'fill');
      writeFileSync(fill, Buffer.alloc(Math.round((bavail - blocks * 0.08) * bsize)));
    },
    page: /^This manager is low on disk space\. \d+ MiB available for the state directory\. Free up disk space/m,
    alert: 'NatswarmDiskLow',
    says: /disk: \d+ MiB available for .* → free up disk space/,
  },
  {
    trouble: 'a certificate ends soon',
    cause: makeAgedManager,
    page: /^This manager has a certificate that expires in 5 days\. .*Run natswarm doctor on this node/m,
    alert: 'NatswarmCertificateEnds',
    stateDir: aged,
    says: /certificate: expires in 5 days → renewal is failing/,
  },
  {
    trouble: 'a node has no power',
    cause: async () => {
      await worker.powerOff();
      await untilPage(/^h4 is down/m);
    },
    page: /^h4 is down\. .*Start it again, or remove it with docker node rm --force/m,
    alert: 'SwarmNodeDown',
    says: /h4: is down → .*Start it again/,
  },
  {
    trouble: 'an engine hangs',
    cause: () => two.pause('engine'),
    page: /^h2 is down\. Docker Engine is not responding\. Start it on that node/m,
    alert: 'SwarmNodeDown',
    says: /h2: is down → Docker Engine is not responding\. Start it on that node/,
  },
  {
    trouble: 'a manager does not answer',
    cause: () => three.powerOff(),
    page: /^h3 is unreachable\. 2 of 3 managers are reachable; quorum requires 2\. Start the others, or demote them/m,
    alert: 'SwarmManagerUnreachable',
    says: /h3: is unreachable → 2 of 3 managers are reachable/,
  },
  {
    trouble: 'most managers are lost',
    isLast: true,
    cause: () => hosts.cut(two),
    page: /^The swarm has no leader\. 2 of 3 managers must be up, reach each other, and have disks that are writable and fast enough\. Run natswarm doctor/m,
    alert: 'SwarmHasNoLeader',
    says: /swarm does not have a leader.*more than half of the managers are online/,
  },
];

/** The state directory of the first host, on a disk of its own. */
const stateOfOne = (): string => `/proc/${one.engine.init}/root${one.disk?.dir}`;

const pageText = (): string =>
  [...page, ...pageOfAged.map((trouble) => ({ ...trouble, title: trouble.name }))]
    .map(({ title, what, why }) => `${title} ${what}. ${why}`)
    .join('\n');
const untilPage = (wanted: RegExp): Promise<void> =>
  until(() => wanted.test(pageText()), 60_000, `${wanted} on the page`).catch((error: unknown) => {
    throw new Error(`${String(error)}; it has\n${pageText()}`);
  });

/** Its certificate is 85 of 90 days old. Its metrics and its page are made by the daemon's own functions. */
async function makeAgedManager(): Promise<void> {
  const nowMs = Date.now() - 85 * day;
  const root = createCluster({ clusterId: 'aged', nowMs });
  const { publicKey } = generateKeys();
  const life = { nowMs, validityMs: 90 * day + 3_600_000 };
  const given = { nodeId: 'aged', role: 'manager', publicKey, ...life } as const;
  mkdirSync(pathOf(aged, 'certificates'), { recursive: true });
  const write = (name: string, pem: string): void =>
    writeFileSync(pathOf(aged, 'certificates', name), pem);
  write('swarm-node.crt', new Authority(root).signNode(given));
  write('swarm-root-ca.crt', root.rootCertPem);

  const { certificates } = await readNodeMetrics(aged, new NodeFiles(aged));
  const figures = { ...(certificates && { certificates }) };
  pageOfAged = problems(figures, Date.now());
  const local = { state: 'active', nodeId: 'aged', nodeAddr: '', manager: false } as const;
  const shown = {
    version: '',
    nodeMetrics: figures,
    local: { ...local, error: '', remoteManagers: [] },
  };
  const metrics = new Metrics(stopwatches);
  const server = createServer((_, res) => {
    metrics.render(shown, false).then(
      ({ type, text }) => res.setHeader('Content-Type', type).end(text),
      () => res.destroy(),
    );
  });
  const at = await freePort();
  await once(server.listen(at, '127.0.0.1'), 'listening');
  ends.push(() => server.close());
  targets.push(`127.0.0.1:${at}`);
}

/** Follows the lines that the live page gets. */
async function openPage(): Promise<void> {
  const asked = get({ socketPath: one.daemon.socket, path: '/natswarm/watch' });
  const [answer] = (await once(asked, 'response')) as [IncomingMessage];
  const lines = createInterface({ input: answer });
  lines.on('line', (line) => {
    page = (JSON.parse(line) as Changes).troubles ?? page;
  });
  ends.push(() => {
    for (const each of [asked, answer, lines]) each.on('error', () => undefined);
    asked.destroy();
  });
}

/** Prometheus with the example's configuration. Alerts wait for nothing. */
async function startPrometheus(): Promise<void> {
  for (const { daemon } of hosts.all) {
    const place = { host: '127.0.0.1', port: await freePort() };
    ends.push(await listenMetrics(place, daemon.socket));
    targets.push(`127.0.0.1:${place.port}`);
  }
  const example = (name: string): string =>
    readFileSync(pathOf(projectRoot, 'deploy/monitoring', name), 'utf8');
  const config = example('prometheus.yml')
    .replace(/targets: .*/, `targets: [${targets.map((target) => `'${target}'`).join()}]`)
    .replace('interval: 15s', 'interval: 2s\n  evaluation_interval: 2s');
  writeFileSync(pathOf(dir, 'prometheus.yml'), config);
  const rules = example('natswarm.rules.yml').replaceAll(/for: \w+/g, 'for: 0s');
  writeFileSync(pathOf(dir, 'natswarm.rules.yml'), rules);
  port = await freePort();
  const flags = [`--config.file=${dir}/prometheus.yml`, `--storage.tsdb.path=${dir}/data`];
  const prometheus = spawn('prometheus', [...flags, `--web.listen-address=127.0.0.1:${port}`], {
    stdio: 'ignore',
  });
  ends.push(async () => {
    const ended = once(prometheus, 'exit');
    prometheus.kill();
    await ended;
  });
}

interface Alert {
  readonly labels: { readonly alertname: string };
  readonly annotations: { readonly summary?: string; readonly todo?: string };
}

async function alertOf(name: string): Promise<Alert | undefined> {
  const answer = await fetch(`http://127.0.0.1:${port}/api/v1/alerts`);
  const { data } = (await answer.json()) as { data: { alerts: readonly Alert[] } };
  return data.alerts.find(({ labels }) => labels.alertname === name);
}

async function doctor(stateDir = one.disk?.dir ?? ''): Promise<string> {
  const flags = ['--json', '--host', `unix://${one.daemon.socket}`, '--state-dir', stateDir];
  const { stdout } = await one.exec([process.execPath, builtEntry, 'doctor', ...flags]);
  return (JSON.parse(stdout) as readonly Finding[])
    .map(({ of, said, todo = '' }) => `${of}: ${said} → ${todo}`)
    .join('\n');
}

const errorsOf = (service: string): Promise<string> =>
  one.mustDocker('service', 'ps', '--no-trunc', '--format={{.Error}}', service);

beforeAll(async () => {
  hosts = await startHosts(4, { diskMiB: 400 });
  ends.push(() => hosts.down());
  [one, two, three, worker] = hosts.all as [Host, Host, Host, Host];
  await one.loadImage();
  await hosts.startDaemons();
  await swarmOfManagers([one, two, three]);
  await join(worker, one, 'worker');
  await openPage();
  for (const { cause, isLast } of table) if (isLast !== true) await cause();
  await startPrometheus();
});
afterAll(async () => {
  for (const end of ends.toReversed()) await end();
});

test.each(table)(
  '$trouble',
  async ({ cause, isLast, page: line, alert, service, stateDir, says }) => {
    if (isLast === true) await cause();
    await untilPage(line);
    await until(async () => (await alertOf(alert)) !== undefined, 60_000, `the alert ${alert}`);
    expect((await alertOf(alert))?.annotations).toEqual({
      summary: expect.stringMatching(/\.$/),
      todo: expect.stringMatching(/\.$/),
    });
    expect(await (service === undefined ? doctor(stateDir) : errorsOf(service))).toMatch(says);
    // restart loops cost CPU time; a refusal during an election does no harm
    if (service !== undefined) await one.docker('service', 'rm', service);
  },
);
