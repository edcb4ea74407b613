// Real faults on three managers, reported to a real ntfy server. The tests build on each other.

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SLEEP } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';
import { loadTraefik } from '../support/https.ts';
import { createOn } from '../support/images.ts';
import { shortWaits } from '../support/short-waits.ts';
import { SiteSwarm } from '../support/sites.ts';
import { containerOf, untilManagers } from '../support/swarm-hosts.ts';
import { mustRun, powerOn } from '../support/volumes.ts';

const serve = 'busybox httpd -f -h /w >/dev/null 2>&1 & echo $! >/pid';
let swarm: SiteSwarm;
let [h1, h2, h3] = [] as unknown as [Host, Host, Host];
let ntfy: ChildProcess | undefined;
let topic: string;
let seen = 0;

async function secret(name: string, input: string): Promise<void> {
  const result = await h1.daemon.dockerWith({ input }, 'secret', 'create', name, '-');
  expect(result).toMatchObject({ code: 0 });
}

/** The paragraphs of all messages, each of which is one alert. */
async function received(): Promise<readonly string[]> {
  const { stdout } = await swarm.hosts.outside(['curl', '-s', `${topic}/json?poll=1`]);
  const messages = stdout.split('\n').filter(Boolean);
  return messages.flatMap((line) =>
    (JSON.parse(line) as { message: string }).message.split('\n\n'),
  );
}

/** Causes the faults. Exactly these alerts, in alphabetical order, arrive within two minutes, and none has since the last call. */
async function expectAlerts(act: () => Promise<unknown>, ...texts: RegExp[]): Promise<void> {
  await act();
  const end = Date.now() + 120_000;
  // each poll starts a process
  while ((await received()).length < seen + texts.length && Date.now() < end)
    await sleep(Math.min(2_000, end - Date.now()));
  const news = (await received()).slice(seen);
  seen += news.length;
  expect(news.toSorted()).toEqual(texts.map((text) => expect.stringMatching(text)));
}

const inside = async (host: Host, service: string, script: string): Promise<string> =>
  host.engine.mustDocker('exec', await containerOf(host, service), 'sh', '-c', script);

beforeAll(async () => {
  swarm = await SiteSwarm.create(3, shortWaits);
  const { hosts } = swarm;
  [h1, h2, h3] = hosts.all as [Host, Host, Host];
  await h2.engine.terminate();
  await h2.exec(['mount', '-t', 'tmpfs', '-o', 'size=600m', 'disk', h2.engine.dataRoot]);
  await h2.engine.start();
  topic = `http://${hosts.gateway}:8002/ops`;
  const [program = '', ...args] = hosts.fabric.enter;
  const flags = `--listen-http=:8002 --visitor-request-limit-exempt-hosts=${hosts.gateway}`;
  ntfy = spawn(program, [...args, 'ntfy', 'serve', ...flags.split(' ')], { stdio: 'ignore' });
  await Promise.all([h2, h3].map((host) => loadTraefik(host)));
  await swarm.start('manager');
  await secret('url', topic);
  await secret('restic', `RESTIC_REPOSITORY=${join(h1.dir, 'backups')}\nRESTIC_PASSWORD=x`);
  await mustRun(h1, 'alert', 'add', 'ops', '--secret=url', '--type=ntfy');
  await swarm.mustDeploy('shop', {
    services: {
      web: {
        image: SLEEP,
        command: [
          'sh',
          '-c',
          `mkdir /w; echo ok >/w/index.html; ${serve.replace('$', '$$$$')}; sleep 9999`,
        ],
        labels: { 'natswarm.http.host': 'shop.example.org', 'natswarm.http.port': '80' },
        volumes: ['data:/data'],
        deploy: { placement: { constraints: [`node.hostname==${h1.name}`] } },
      },
    },
    volumes: { data: {} },
  });
  await createOn(h1, h3, 'local', '--replicas=3', SLEEP);
  await createOn(h1, h1, 'api', '--restart-delay=1s', '--stop-grace-period=0s', SLEEP);
  await inside(h1, 'shop_web', 'echo rows >/data/dump');
  await mustRun(h1, 'volume', 'backup', 'shop_data', '--secret=restic', '--dump=cat /data/dump');
}, 300_000);
afterAll(async () => {
  ntfy?.kill('SIGKILL');
  await swarm?.stop();
});

test('a crash loop, a failed backup, a dead site and a full disk give one alert and one resolution each', async () => {
  const filler = join(h2.engine.dataRoot, 'filler');
  const runApi = (command: string) =>
    h1.mustDocker(
      'service',
      'update',
      '--detach',
      `--entrypoint=${command}`,
      '--update-failure-action=continue',
      'api',
    );
  await expectAlerts(
    async () => {
      await runApi('false');
      await inside(h1, 'shop_web', 'mv /data/dump /data/away; kill $(cat /pid)');
      await h2.exec(['dd', 'if=/dev/zero', `of=${filler}`, 'bs=1M']);
      await h1.mustDocker('service', 'update', '--detach', '--force', 'shop_data-backup');
    },
    /^api is in a restart loop/,
    /^h2 is low on disk space/,
    /^shop.example.org has a problem/,
    /^shop_data-backup has failed/,
  );
  await expectAlerts(
    async () => {
      await runApi('sleep 9999');
      await inside(h1, 'shop_web', `mv /data/away /data/dump; ${serve}`);
      await h2.exec(['rm', filler]);
    },
    ...['api', 'h2', 'shop.example', 'shop_data'].map((name) => new RegExp(`^Resolved: ${name}`)),
  );
  expect((await swarm.get('shop')).text).toBe('ok\n');
}, 400_000);

test('a lost node is one alert with its tasks', async () => {
  await expectAlerts(() => h3.powerOff(), /h3 .*\n.*As a result, local has 0\/3/);
  await expectAlerts(() => powerOn(swarm.hosts, h3), /^Resolved: .*h3/);
}, 400_000);

test('the surviving manager reports a lost quorum', async () => {
  const lost = [h2, h3];
  await expectAlerts(
    () => Promise.all(lost.map((host) => host.killDaemon())),
    /^The swarm has no leader[^]*Reported by h1/,
  );
  await expectAlerts(async () => {
    await Promise.all(lost.map((host) => host.startDaemon()));
    await untilManagers(swarm.hosts.all);
  }, /^Resolved: The swarm has no leader/);
}, 400_000);
