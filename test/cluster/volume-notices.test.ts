// What the docker CLI, the bus and `natswarm doctor` report about volumes and backup jobs when their node or stack is removed.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Programs } from '../support/bus-clients.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { containerOf, nodeIdOf, said, swarmOfManagers } from '../support/swarm-hosts.ts';
import { mustRun } from '../support/volumes.ts';

let hosts: Hosts;
let h1: Host;
let h2: Host;

beforeAll(async () => {
  hosts = await startHosts(2);
  [h1, h2] = hosts.all as [Host, Host];
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await swarmOfManagers(hosts.all);
  const stack = {
    services: {
      db: {
        image: SLEEP,
        volumes: ['data:/data'],
        secrets: ['restic'],
        stop_grace_period: '1s',
        deploy: {
          labels: { 'natswarm.volumes': 'pinned' },
          placement: { constraints: ['node.hostname==h2'] },
          update_config: { order: 'start-first' },
        },
      },
    },
    volumes: { data: {} },
    secrets: { restic: { file: './restic' } },
  };
  const file = join(h1.dir, 'stack.yml');
  await writeFile(file, JSON.stringify(stack));
  await writeFile(join(h1.dir, 'restic'), `RESTIC_REPOSITORY=${hosts.dir}/b\nRESTIC_PASSWORD=x\n`);
  await h1.mustDocker('stack', 'deploy', '--detach', '--resolve-image=never', '-c', file, 'shop');
  await untilRunning();
  await mustRun(h1, 'volume', 'backup', 'shop_data', '--secret=shop_restic', '--dump=echo rows');
});
afterAll(() => hosts?.down());

const untilRunning = (): Promise<void> =>
  until(() => containerOf(h2, 'shop_db').then(Boolean, () => false), 20_000, 'shop_db on h2');

/** Waits until `doctor` prints all of these, and returns its output. */
async function doctorShows(...patterns: readonly RegExp[]): Promise<string> {
  let output = '';
  const isShown = async (): Promise<boolean> => {
    output = (await h1.doctor()).stdout;
    return patterns.every((pattern) => pattern.test(output));
  };
  await until(isShown, 10_000, `doctor to show ${patterns.join(' and ')}`);
  return output;
}

async function refusal(host: Host, ...args: string[]): Promise<string> {
  const result = await host.docker(...args);
  expect(result.code).toBe(1);
  return said(result);
}

test('doctor shows the warnings of a healthy volume, and no failure', async () => {
  const setPolicy = (policy: string): Promise<string> =>
    h1.mustDocker(
      'service',
      'update',
      '--detach',
      `--label-add=natswarm.volumes=${policy}`,
      'shop_db',
    );
  expect((await h1.doctor()).stdout).not.toContain('start-first');
  await setPolicy('prefer');
  const output = await doctorShows(/warning +volume shop_data +with start-first/);
  expect(output).not.toMatch(/backup job|BAD +volume|unknown +volumes/);
  await setPolicy('pinned');
});

test('the refusals of node rm and swarm leave name the volume and its backup job', async () => {
  const note = /shop_data \(only copy, last backup .*shop_data-backup.*volume move --from h2/;
  expect(await refusal(h1, 'node', 'rm', 'h2')).toMatch(note);
  expect(await refusal(h2, 'swarm', 'leave')).toMatch(note);
  expect(await refusal(h1, 'swarm', 'leave')).toMatch(/suppress this message\.$/);
  await h1.mustDocker('node', 'demote', 'h2');
  expect(await refusal(h1, 'node', 'rm', 'h2')).toMatch(/can't be removed\. .*shop_data/);
  await until(
    async () => /last manager.*shop_data-backup/.test(await refusal(h1, 'swarm', 'leave')),
    20_000,
    'the refusal of the last manager',
  );
});

test('a drain succeeds; doctor and the bus name the volume and its backup job', async () => {
  expect(await h1.mustDocker('node', 'update', '--availability=drain', 'h2')).toBe('h2');
  await doctorShows(
    /volume shop_data +is on node h2, which is drained/,
    /backup job shop_data-backup +cannot run/,
  );
  await hosts.connectMachine(`nsn${process.pid}`);
  const programs = new Programs(h1);
  try {
    const admin = await programs.letIn('admin', 'admin');
    const update = async (Availability: string): Promise<unknown> => {
      const { Version } = (await admin.request('node.get', { id: 'h2' })) as {
        readonly Version: { readonly Index: number };
      };
      const spec = { Role: 'worker', Availability };
      return admin.request('node.update', { id: 'h2', version: Version.Index, spec });
    };
    expect(await update('pause')).toEqual({
      Warnings: [
        expect.stringMatching(/^volume shop_data .*paused/),
        expect.stringMatching(/^backup job shop_data-backup/),
      ],
    });
    expect(await update('active')).toEqual({});
  } finally {
    await programs.close();
  }
  await untilRunning();
});

test('stack rm keeps the volume and its backup job, and doctor says how to remove them', async () => {
  expect(await refusal(h1, 'stack', 'rm', 'shop')).toMatch(
    /following service: shop_data-backup\. .*volume shop_data.*docker service rm shop_data-backup/,
  );
  await doctorShows(
    /volume shop_data +is kept on h2 .*\n.*docker volume rm shop_data/,
    /shop_data-backup +is kept but cannot run.*\n.*docker service rm shop_data-backup/,
  );
});

test('after swarm leave and node rm, doctor names the volume until it is released', async () => {
  const id = await nodeIdOf(h2);
  await h2.mustDocker('swarm', 'leave');
  await doctorShows(/volume shop_data +is on node h2, which is down/);
  expect(await h1.mustDocker('node', 'rm', id)).toBe(id);
  await doctorShows(
    /volume shop_data +is on node h2, which was removed.*\n.*volume restore shop_data/,
    /shop_data-backup +cannot run.*was removed/,
  );
  const { status, text } = await h1.daemon.api('DELETE', '/services/shop_data-backup');
  expect([status, text]).toEqual([200, expect.stringContaining('no longer backed up')]);
  await mustRun(h1, 'volume', 'release', 'shop_data', '--force');
  expect((await h1.doctor()).stdout).not.toContain('shop_data');
});
