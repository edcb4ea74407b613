// A deploy or a prune that would lose data changes nothing, and each way out that its message names works.

import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { type CommandResult, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join, said, untilManagers } from '../support/swarm-hosts.ts';
import { shellIn } from '../support/volumes.ts';

let hosts: Hosts;
let one: Host;
let two: Host;

beforeAll(async () => {
  hosts = await startHosts(2);
  [one, two] = [hosts.host(1), hosts.host(2)];
  await hosts.loadImage();
  await Promise.all([one.startDaemon(), two.startDaemon()]);
  await one.mustDocker('swarm', 'init', '--advertise-addr', one.ip);
  await join(two, one, 'manager');
  await untilManagers(hosts.all);
});
afterAll(() => hosts?.down());

const natswarm = (host: Host, ...args: string[]): Promise<CommandResult> =>
  host.daemon.natswarm({ timeoutMs: 180_000 }, ...args);

async function succeeds(command: Promise<CommandResult>): Promise<string> {
  const result = await command;
  if (result.code !== 0) throw new Error(said(result));
  return said(result);
}

interface Project {
  readonly mount?: string;
  readonly deploy?: object;
  readonly volumes?: object;
}

/** A stack with the service `db`, which mounts `/d`. */
function stack(name: string) {
  const containersOn = ({ engine }: Host, ...flags: string[]): Promise<string> =>
    engine.mustDocker('ps', '--quiet', `--filter=name=${name}_db`, ...flags);
  const tryDeploy = async (
    host: Host,
    checkout: string,
    { mount = './data:/d', deploy, volumes }: Project = {},
    ...flags: string[]
  ): Promise<CommandResult> => {
    const db = {
      image: SLEEP,
      stop_grace_period: '0s',
      volumes: [mount],
      deploy: { update_config: { monitor: '1s' }, ...deploy },
    };
    const file = `${host.dir}/${checkout}/compose.yaml`;
    await shellIn(host.dir, `mkdir -p ${checkout}`);
    await writeFile(file, JSON.stringify({ services: { db }, volumes }));
    return natswarm(host, 'deploy', name, `--file=${file}`, '--resolve-image=never', ...flags);
  };
  const state = async (): Promise<readonly string[]> => [
    ...(await Promise.all(hosts.all.map((host) => containersOn(host)))),
    said(await one.docker('service', 'inspect', '--format={{json .Spec}}', `${name}_db`)),
    await one.mustDocker('network', 'ls', '--quiet', `--filter=name=${name}_`),
  ];
  return {
    deploy: (...args: Parameters<typeof tryDeploy>) => succeeds(tryDeploy(...args)),
    /** Checks that a dry run and a deploy fail alike and change nothing, and returns the message. */
    async refusal(host: Host, checkout: string, project?: Project): Promise<string> {
      const before = await state();
      const dryRun = await tryDeploy(host, checkout, project, '--dry-run');
      const result = await tryDeploy(host, checkout, project);
      expect([dryRun.code, result.code, dryRun.stderr]).toEqual([1, 1, result.stderr]);
      expect(await state()).toEqual(before);
      return result.stderr;
    },
    inDb: async (host: Host, script: string): Promise<string> =>
      host.engine.mustDocker('exec', await containersOn(host), 'sh', '-c', script),
    async remove(): Promise<void> {
      await one.mustDocker('stack', 'rm', name);
      const isGone = async (): Promise<boolean> =>
        (await Promise.all(hosts.all.map((host) => containersOn(host, '--all')))).join('') === '' &&
        (await one.mustDocker('network', 'ls', '--quiet', `--filter=name=${name}_`)) === '';
      await until(isGone, 30_000, 'the removal');
    },
  };
}

test.concurrent('a second checkout without the data is refused, until the user copies it or gives it up', async () => {
  const shop = stack('checkouts');
  await shop.deploy(one, 'a');
  await shop.inDb(one, 'echo rows >/d/table');
  const message = await shop.refusal(one, 'b');
  for (const part of [`${one.dir}/a/data on node h1`, '"./data=none"', '--allow-unsafe'])
    expect(message).toContain(part);
  expect(existsSync(`${one.dir}/b/data`)).toBe(false);

  await shellIn(one.dir, 'cp -a a/data b/');
  await shop.deploy(one, 'b');
  expect(await shop.inDb(one, 'cat /d/table')).toBe('rows');

  await shellIn(one.dir, 'mkdir -p c/data; touch c/data/.gitkeep');
  await shop.refusal(one, 'c');
  await shop.deploy(one, 'c', {}, '--allow-unsafe');
  expect(await shop.inDb(one, 'ls /d; touch /d/new')).toBe('');

  await shop.deploy(one, 'd', { deploy: { labels: { 'natswarm.directories': './data=none' } } });
  expect(await shop.inDb(one, 'ls /d')).toBe('');
  expect(await shellIn(one.dir, 'cat a/data/table b/data/table')).toBe('rows\nrows');
});

test.concurrent('a mistyped external volume is refused, and one that any node has is mounted', async () => {
  const shop = stack('external');
  const mounting = (name: string, policy = 'pinned'): Project => ({
    mount: 'data:/d',
    volumes: { data: { external: true, name } },
    deploy: { labels: { 'natswarm.volumes': policy } },
  });
  await two.engine.mustDocker('volume', 'create', 'orders');
  await shop.deploy(one, 'external', mounting('orders'));
  await shop.inDb(two, 'echo rows >/d/table');
  for (const policy of ['pinned', 'any'])
    expect(await shop.refusal(one, 'external', mounting('ordres', policy))).toMatch(
      /ordres; did you mean orders\?.*"docker volume create ordres"/s,
    );
  await one.mustDocker('volume', 'create', 'ordres');
  await shop.deploy(one, 'external', mounting('ordres'));
  expect(await shop.inDb(one, 'ls /d')).toBe('');
});

test.concurrent('the anonymous volume of a removed stack is deleted only by its name', async () => {
  const shop = stack('anonymous');
  const deploy = { placement: { constraints: ['node.hostname==h1'] } };
  await shop.deploy(one, 'anonymous', { mount: '/d', deploy });
  await shop.inDb(one, 'echo rows >/d/table');
  const volume = (): Promise<string> =>
    one.engine.mustDocker('volume', 'ls', '--quiet', '--filter=name=anonymous_db');
  const name = await volume();
  await shop.remove();
  expect(await succeeds(natswarm(one, 'volume', 'prune', '--force'))).toMatch(
    /Nothing to delete.*"natswarm volume prune VOLUME"/,
  );
  await one.mustDocker('volume', 'prune', '--force');
  expect(
    await one.engine.mustDocker(
      'run',
      '--rm',
      `-v=${name}:/d`,
      '--entrypoint=cat',
      SLEEP,
      '/d/table',
    ),
  ).toBe('rows');
  await succeeds(natswarm(one, 'volume', 'prune', name, '--force'));
  expect(await volume()).toBe('');
});

test.concurrent('after the stack’s removal, another manager or checkout is refused until the directory is released', async () => {
  const shop = stack('removed');
  await shop.deploy(one, 'removed');
  await shop.remove();
  // The node reports that the first directory is empty, so nothing is lost.
  await shop.deploy(two, 'removed');
  await shop.inDb(two, 'echo rows >/d/table');
  await shop.remove();

  const home = `${two.dir}/removed/data`;
  expect(await shop.refusal(two, 'other')).toContain(`${home} on node h2`);
  expect(await shop.refusal(one, 'removed')).toContain(`${home} on node h2`);
  await shop.deploy(two, 'removed');
  expect(await shop.inDb(two, 'cat /d/table')).toBe('rows');
  await shop.remove();

  const [, advice = ''] =
    /"natswarm (volume release .*?)"/.exec(await shop.refusal(one, 'removed')) ?? [];
  await succeeds(natswarm(one, ...advice.split(' '), '--force'));
  await shop.deploy(one, 'removed');
  expect(await shop.inDb(one, 'ls /d')).toBe('');
  expect(await shellIn(home, 'cat table')).toBe('rows');
});

/** Deploys from the second host, on which the path of the first host's checkout is another directory. */
async function deployOnTwo(checkout: string, script = ''): Promise<string> {
  const dir = `${one.dir}/${checkout}`;
  const file = await shellIn(dir, 'cat compose.yaml');
  const deploy = `${process.execPath} ${builtEntry} deploy --resolve-image=never --host=unix://${two.daemon.socket}`;
  const steps = `mkdir -p ${dir}; cd ${dir}; echo '${file}' >compose.yaml\n${script}\n${deploy}`;
  return succeeds(two.exec(['sh', '-ec', steps], { timeoutMs: 180_000 }));
}

test.concurrent('a manager with the project at the same path does not take over the removed stack’s directory', async () => {
  const shop = stack('same');
  await shop.deploy(one, 'same');
  await shop.inDb(one, 'echo rows >/d/table');
  await shop.remove();
  const data = `${one.dir}/same/data`;
  await expect(deployOnTwo('same')).rejects.toThrow(`the data is in ${data} on node h1`);
  await succeeds(natswarm(two, 'volume', 'release', data, '--force'));
  await deployOnTwo('same');
  expect([await shop.inDb(two, 'ls /d'), await shellIn(data, 'cat table')]).toEqual(['', 'rows']);
});

test.concurrent('a move to the same path on another node needs the data, and a stopped service', async () => {
  const shop = stack('moving');
  const on = (host: string): Project => ({
    deploy: { replicas: 1, placement: { constraints: [`node.hostname==${host}`] } },
  });
  await shop.deploy(one, 'moving', on('h1'));
  await shop.inDb(one, 'echo rows >/d/table');
  const container = await shop.inDb(one, 'hostname');
  const move = 'sed -i s/==h1/==h2/ compose.yaml';
  await expect(deployOnTwo('moving', move)).rejects.toThrow('start without their data');
  const copy = `${move}; mkdir -p data; echo rows >data/table`;
  await expect(deployOnTwo('moving', copy)).rejects.toThrow('"docker service scale moving_db=0"');
  expect(await shop.inDb(one, 'hostname')).toBe(container);
  await one.mustDocker('service', 'scale', 'moving_db=0');
  await deployOnTwo('moving', copy);
  expect(await shop.inDb(two, 'cat /d/table')).toBe('rows');
});
