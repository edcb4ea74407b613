// A project with PostgreSQL in ./postgres, uploads in ./library and an init script loses all its servers: once deployed on a server, and
// once over SSH. Each test continues from the previous one.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { Bucket, enableRecovery, mustRunLong, postgresImage } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;
let bucket: Bucket;

const s = (n: number): SshHost => hosts.host(n);
const onLaptop = (script: string): Promise<string> => mustRunLong(hosts.laptop, script);
const onServer = '/srv/local';
const stacks = ['local', 'remote'];

const project = {
  services: {
    db: {
      build: 'db',
      command: ['/init.sh'],
      volumes: ['./postgres:/var/lib/postgresql/data', './init.sh:/init.sh'],
      healthcheck: {
        test: 'pg_isready -h 127.0.0.1 -U postgres',
        interval: '5s',
        start_interval: '1s',
        start_period: '1m',
      },
    },
    app: {
      build: 'db',
      command: ['sleep', '1000000'],
      stop_grace_period: '0s',
      volumes: ['./library:/library', './library/thumbs:/thumbs', './conf:/etc/app:ro'],
    },
  },
};

/** Runs a script in the service's container, on the server that has it. */
async function inService(
  servers: readonly SshHost[],
  service: string,
  script: string,
): Promise<string> {
  for (const host of servers) {
    const id = await host.must(
      'docker',
      'ps',
      '-q',
      `--filter=label=com.docker.swarm.service.name=${service}`,
    );
    if (id !== '') return host.must('docker', 'exec', id, 'sh', '-c', script);
  }
  throw new Error(`${service} does not run`);
}

const contents = (servers: readonly SshHost[], stack: string): Promise<string> =>
  inService(
    servers,
    `${stack}_app`,
    `psql -h db -U postgres -Atc 'select count(*), sum(n) from orders'; cat /library/* /thumbs/* 2>/dev/null; cd /etc/app; stat -c '%n %a %s' * sub/*  | grep -v '^sub '`,
  );
const whole = '1000|500500\nseeded\nuploaded\nsmall\nempty 644 0\nkey 600 7\nsub/run 755 10';

beforeAll(async () => {
  hosts = await startSshHosts(4);
  bucket = new Bucket(hosts);
  const { laptop } = hosts;
  await Promise.all([hosts.loadImage(), bucket.start(), postgresImage(laptop)]);
  await laptop.write('compose.yaml', JSON.stringify(project));
  await onLaptop(`set -e; umask 022; cp db/start init.sh; mkdir -p library conf/sub; echo seeded >library/a
    cd conf; touch empty; echo secret >key; chmod 600 key; echo '#!/bin/sh' >sub/run; chmod 755 sub/run`);
  await onLaptop('natswarm node add root@s1 --init && natswarm node add root@s2');
});
afterAll(async () => {
  await bucket?.stop();
  await hosts?.down();
});

const deployOnServer = (host: SshHost): Promise<string> =>
  mustRunLong(host, `cd ${onServer} && natswarm deploy --resolve-image=never local 2>&1`);

test('over SSH, directories become volumes that are filled once, and other files travel', async () => {
  const output = await onLaptop('natswarm deploy --resolve-image=never remote 2>&1');
  expect(output).toContain('./postgres is kept in the volume remote_dir-postgres');
  expect(output).toMatch(/Copying \S+\/library to the volume remote_dir-library/);
  await onLaptop(`tar -c . | ssh root@s1 'mkdir -p ${onServer} && tar -xC ${onServer}'`);
  await deployOnServer(s(1));
  for (const stack of stacks) {
    await inService(
      [s(1), s(2)],
      `${stack}_app`,
      `/etc/app/sub/run && echo uploaded >/library/b && echo small >/thumbs/c &&
      psql -h db -U postgres -c 'create table orders as select generate_series(1, 1000) n'`,
    );
    expect(await contents([s(1), s(2)], stack)).toBe(whole);
  }
  expect(
    await onLaptop('echo changed >library/a; natswarm deploy --resolve-image=never remote 2>&1'),
  ).not.toContain('Copying');
  expect(await contents([s(1), s(2)], 'remote')).toBe(whole);
}, 600_000);

test('a refused move names the mount and the remedy, and a volume of the other stack moves', async () => {
  await expect(onLaptop(`natswarm volume move ${onServer}/postgres --to s2`)).rejects.toThrow(
    new RegExp(`local_db mounts .*${onServer}/postgres.* from its node.*Replace each`),
  );
  const other = (await onLaptop('natswarm volume ls remote_dir-library')).includes(' s1 ')
    ? 's2'
    : 's1';
  await onLaptop(
    `natswarm volume move remote_dir-library --to ${other} && natswarm volume prune --force`,
  );
  await onLaptop('natswarm deploy --resolve-image=never remote');
  expect(await contents([s(1), s(2)], 'remote')).toBe(whole);
}, 600_000);

test('both survive the loss of all servers with every row and file', async () => {
  await enableRecovery(hosts, bucket);
  await onLaptop('natswarm recovery status --strict');
  await Promise.all([s(1).stop(), s(2).stop()]);
  await bucket.cheapenKeys();
  await s(3).removeEngine();
  // as a deploy or a provisioning script would
  await mustRunLong(s(3), `mkdir -p ${onServer}/postgres ${onServer}/init.sh`);
  await onLaptop(
    'natswarm recovery restore recovery.json root@s3 root@s4 --map s1=root@s3 --map s2=root@s4 --force',
  );
  for (const stack of stacks) expect(await contents([s(3), s(4)], stack)).toBe(whole);
  // only the engine that the restore has installed gives up its socket
  expect(await s(3).must('docker', 'service', 'ls')).toContain('remote_app');
  expect(await s(4).must('docker', 'info', '--format={{.Swarm.LocalNodeState}}')).toBe('inactive');
  await onLaptop('natswarm recovery backup');
}, 900_000);

test('the project can be deployed again on its new server', async () => {
  await onLaptop(`tar -c compose.yaml db | ssh root@s3 'tar -xC ${onServer}'`);
  expect(await deployOnServer(s(3))).not.toContain('Warning');
  expect(await contents([s(3), s(4)], 'local')).toBe(whole);
}, 600_000);

test('a backup fails if the daemon cannot see a disk in the directory', async () => {
  const dir = `${onServer}/library`;
  await mustRunLong(s(3), `mount --make-rprivate / && mount -m -t tmpfs disk ${dir}/disk`);
  await expect(onLaptop(`natswarm volume backup ${dir}`)).rejects.toThrow(
    `cannot see the file system that was mounted on ${dir}/disk`,
  );
}, 600_000);

test('a bucket at its quota fails the backup, with the error of the storage', async () => {
  await bucket.exhaust();
  await expect(onLaptop('timeout 120 natswarm volume backup remote_dir-library')).rejects.toThrow(
    'internal error',
  );
}, 600_000);
