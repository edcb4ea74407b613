// The disk of the only manager fails.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { failOneWrite, untilDoctorSays } from '../support/disk-faults.ts';
import { until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { serviceNames, swarmOfManagers, write } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let host: Host;
let written = 0;

const isWritten = (): Promise<boolean> =>
  write(host, `service-${written++}`).then(
    () => true,
    () => false,
  );

beforeAll(async () => {
  hosts = await startHosts(1, { diskMiB: 512 });
  host = hosts.host(1);
  await hosts.startDaemons();
  await swarmOfManagers(hosts.all);
}, 300_000);
afterAll(() => hosts?.down());

test('doctor warns of a slow fsync', async () => {
  const slow =
    'strace -f --seccomp-bpf -o /dev/null -e trace=fsync -e inject=fsync:delay_exit=100ms';
  const { stdout } = await host.doctor(...slow.split(' '));
  expect(stdout).toMatch(/^warning +disk .*fsync takes \d{3,} ms\n.*at most 50 ms/m);
});

test('it accepts writes again after a write error, and has lost none', async () => {
  await write(host, 'before');
  await failOneWrite(host, isWritten);
  await until(isWritten, 60_000, 'a write');
  expect(await serviceNames(host)).toContain('before');
}, 200_000);

test('a read-only disk is a problem of the swarm, and doctor names the cause', async () => {
  await host.disk?.turnReadOnly(host.engine.enter);
  expect((await host.doctor()).stdout).toMatch(/^BAD +disk .*read-only file system/m);
  expect(await isWritten()).toBe(false);
  const report = await untilDoctorSays(host, /stalled state log replica\n.*read-only file system/);
  expect(report).toMatch(/^BAD +daemon .*read-only file system/m);
}, 300_000);
