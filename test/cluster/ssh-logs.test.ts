// `natswarm logs` from a laptop, for more tasks than sshd allows sessions.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { BASH, SLEEP, until } from '../support/engine.ts';
import { RunningCommand } from '../support/running-command.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;

const tasks = 14;
const docker = (args: string): Promise<string> =>
  hosts.host(1).must(...BASH, `docker --host unix:///run/natswarm.sock ${args}`);
const create = (name: string, flags: string, script: string): Promise<string> =>
  docker(
    `service create --quiet --no-resolve-image --label com.docker.stack.namespace=shop --name ${name} ${flags} ${SLEEP} sh -c '${script}'`,
  );
const textsOf = (stdout: string): string[] => stdout.match(/(?<=@s1 {1,9}\| ).*/g) ?? [];

beforeAll(async () => {
  hosts = await startSshHosts(1);
  await hosts.loadImage();
  await hosts.laptop.must('natswarm', 'node', 'add', '--init', 'root@s1');
  await create('shop_job', `--mode replicated-job --replicas ${tasks}`, 'seq 3');
});
afterAll(() => hosts?.down());

// ops may use the socket only through sudo, so each stream takes a session
test.each(['root', 'ops'])('%s reads and follows a stack with one login', async (user) => {
  const logs = ['natswarm', 'logs', `--host=ssh://${user}@s1`, 'shop'];
  const before = await hosts.host(1).logins();
  const { code, stdout } = await hosts.laptop.run(...logs);
  expect([code, stdout.match(/ shop_job\./g)?.length]).toEqual([0, 3 * tasks]);
  const times = stdout.match(/^\S+/gm) ?? [];
  expect(times).toEqual(times.toSorted());
  expect(await hosts.host(1).logins()).toBe(before + 1);

  await using followed = new RunningCommand([...hosts.laptop.entering, ...logs, '-f', '-n', '1']);
  await until(() => textsOf(followed.stdout).length === 1, 30_000, 'the tail');
  await create(`shop_${user}`, '--detach', `echo hello ${user}; sleep 1000`);
  await until(() => textsOf(followed.stdout).length === 2, 30_000, 'the new service');
  expect(textsOf(followed.stdout)).toEqual([textsOf(stdout).at(-1), `hello ${user}`]);
});
