// Whose Docker socket `natswarm node add` takes. s1 and s2 have no engine at first. The tests build on each other.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { SLEEP } from '../support/engine.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const limitMs = 400_000;
let hosts: SshHosts;

const must = (script: string): Promise<string> => mustRunLong(hosts.laptop, `exec 2>&1; ${script}`);
const on = (n: number, script: string): Promise<string> => mustRunLong(hosts.host(n), script);
/** What the default socket says: the swarm's state, and whether live-restore is on. */
const states = (): Promise<string[]> =>
  Promise.all(
    [1, 2, 3].map((n) =>
      on(n, "docker info -f '{{.Swarm.LocalNodeState}} {{.LiveRestoreEnabled}}'"),
    ),
  );
const processes = (): Promise<string[]> =>
  Promise.all([1, 2, 3].map((n) => on(n, "docker inspect -f '{{.State.Pid}}' alone")));

beforeAll(async () => {
  hosts = await startSshHosts(3);
  await Promise.all([1, 2].map((n) => hosts.host(n).removeEngine()));
}, limitMs);
afterAll(() => hosts?.down());

test(
  'on a bare server, the docker CLI works without a setting',
  async () => {
    await must('natswarm node add ops@s1 --init');
    for (const docker of ['ssh ops@s1 docker', 'ssh ops@s1 sudo docker', 'docker -H ssh://ops@s1'])
      expect(await must(`${docker} service ls`)).toMatch(/^ID +NAME/);
  },
  limitMs,
);

test(
  'the flag, an existing engine, a rerun and an upgrade leave the socket alone',
  async () => {
    for (const args of ['root@s2 --no-take-socket', 'root@s3', 'root@s2'])
      expect(await must(`natswarm node add ${args}`)).toContain('natswarm install --take-socket');
    await hosts.host(1).write('/etc/natswarm/daemon.json', '{}');
    await must('natswarm node upgrade --reinstall s1 s3');
    expect(await states()).toEqual(['active true', 'inactive false', 'inactive false']);
  },
  limitMs,
);

test(
  '--take-socket and uninstall stop no container, even where live-restore is declined',
  async () => {
    await hosts.loadImage();
    for (const n of [1, 2, 3]) await on(n, `docker run -d --name alone ${SLEEP}`);
    await on(
      2,
      "systemd-run --remain-after-exit -p Requires=docker.service -p After=docker.service -p 'ExecStop=docker stop alone' true",
    );
    const before = await processes();
    const settings = { 'live-restore': false, labels: ['a=b'] };
    await hosts.host(3).write('/etc/docker/daemon.json', JSON.stringify(settings));
    // a failed attempt must not leave live-restore on in the engine alone
    await hosts.host(2).write('/etc/natswarm/daemon.json', '{');
    await expect(must('natswarm node add root@s2 --take-socket')).rejects.toThrow('JSON');
    await on(2, 'rm /etc/natswarm/daemon.json');
    await must('natswarm node add root@s2 root@s3 --take-socket');
    expect(await states()).toEqual(['active true', 'active false', 'active false']);

    // the engine is within reach of the manual's command while the daemon is broken
    await on(1, 'echo NATSWARM_BUS_PORT=none >/etc/default/natswarm; systemctl restart natswarm');
    await on(1, 'docker -H unix:///run/docker-engine.sock exec alone true');
    for (const n of [1, 3]) await on(n, 'natswarm uninstall');
    expect(await states()).toEqual(['inactive true', 'active false', 'inactive false']);
    expect(await processes()).toEqual(before);
    expect(JSON.parse(await on(3, 'cat /etc/docker/daemon.json'))).toEqual(settings);
  },
  limitMs,
);
