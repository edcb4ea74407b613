// The node commands, run from a laptop, meet a manager whose disk has turned read-only. The tests build on each other.

import { join } from 'node:path';
import { afterAll, test as always, beforeAll, expect } from '@jest/globals';
import { BASH, until } from '../support/engine.ts';
import { Disk } from '../support/hosts/disk.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;

const must = (script: string): Promise<string> => mustRunLong(hosts.laptop, script);
const stateOfS3 = (): Promise<string> =>
  must("docker node inspect s3 --format '{{.Status.State}} {{.ManagerStatus.Reachability}}'");

beforeAll(async () => {
  hosts = await startSshHosts(3);
  const { entering } = hosts.host(3);
  const disk = new Disk(join(hosts.dir, 's3', 'state.img'), '/var/lib/natswarm', 2_048);
  await disk.make();
  await disk.plugIn(entering);
  await must('natswarm node add --init --manager root@s1 root@s2 root@s3');
  await disk.turnReadOnly(entering);
  await must('echo x | docker config create after-the-fault -');
  await until(async () => (await stateOfS3()) === 'ready unreachable', 60_000, 'the stall');
});
afterAll(() => hosts?.down());

test('an upgrade is refused, because the daemon would not start again', async () => {
  const pid = (): Promise<string> =>
    hosts.host(3).must('systemctl', 'show', '--property=MainPID', 'natswarm');
  const before = await pid();
  expect(await hosts.laptop.exec([...BASH, 'natswarm node upgrade --reinstall s3'])).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/\/var\/lib\/natswarm is read-only.*systemctl reboot/),
  });
  expect([await pid(), await stateOfS3()]).toEqual([before, 'ready unreachable']);
});

test('it is retired in one run, which names the step that is left', async () => {
  expect(await must('natswarm node retire --force s3')).toMatch(
    /Retired s3[^]*swarm leave --force/,
  );
  expect(await must("docker node ls --format '{{.Hostname}}'")).toBe('s1\ns2');
  await must('echo x | docker config create after-the-retirement -');
});
