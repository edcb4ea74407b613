// What has happened is told long afterwards: over restarts, and by a manager that was not there.

import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Swarm } from '../../sdk/mod.ts';
import { letIn } from '../support/bus-clients.ts';
import { builtEntry } from '../support/daemon.ts';
import { run } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import {
  join as joinSwarm,
  swarmOfManagers,
  untilManagers,
  write,
} from '../support/swarm-hosts.ts';

let dir: string;
let hosts: Hosts;
let program: string;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-kept-'));
  hosts = await startHosts(2);
  await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
  await hosts.startDaemons();
  await swarmOfManagers([hosts.host(1)]);
});
afterAll(async () => {
  await hosts?.down();
  await rm(dir, { recursive: true, force: true });
});

/** What the program is told of services when it asks this manager alone. */
async function toldBy(host: Host): Promise<readonly string[]> {
  const file = join(program, 'client.json');
  const client = JSON.parse(await readFile(file, 'utf8')) as object;
  await writeFile(file, JSON.stringify({ ...client, servers: [`${host.ip}:7946`] }));
  const swarm = await Swarm.connect(program);
  const told: string[] = [];
  try {
    const since = new Date(Date.now() - 3_600_000);
    for await (const { type, data } of swarm.events({ since, isFollowing: false }))
      if (type.startsWith('natswarm.service')) told.push(`${type} ${String(data['name'])}`);
  } finally {
    await swarm.close();
  }
  return told;
}

test('all managers tell of what happened before they were started, and before they joined', async () => {
  const [first, second] = hosts.all as [Host, Host];
  // nobody listened yet
  await write(first, 'early');
  program = await letIn(first.daemon.socket, dir, 'late', 'read');
  await first.stopDaemon();
  await first.startDaemon();
  await untilManagers([first]);
  await write(first, 'middle');
  await joinSwarm(second, first, 'manager');
  await untilManagers(hosts.all);
  await write(first, 'last');
  const told = ['early', 'middle', 'last'].map((name) => `natswarm.service.created ${name}`);
  for (const host of hosts.all) expect(await toldBy(host)).toEqual(told);

  const shown = await run([
    process.execPath,
    builtEntry,
    'events',
    program,
    '--since=1h',
    '--no-follow',
    '--kind=service',
  ]);
  expect(shown.stderr).toBe('');
  expect(shown.stdout.split('\n').filter((line) => / service /.test(line))).toEqual(
    ['early', 'middle', 'last'].map((name) =>
      expect.stringMatching(new RegExp(`^20\\S+Z {2}service ${name} created by node \\S+$`)),
    ),
  );
});
