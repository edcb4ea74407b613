// Deploys over SSH from checkouts that differ in their modes, metadata files, owners and tar. Each test continues from the previous one.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { SLEEP } from '../support/engine.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;

const onLaptop = (script: string): Promise<string> =>
  mustRunLong(hosts.laptop, `set -e; ${script}`);
const onServer = (script: string): Promise<string> => mustRunLong(hosts.host(1), script);
const deploy = (args: string, program = 'natswarm'): Promise<string> =>
  onLaptop(`${program} deploy --resolve-image=never ${args} 2>&1`);
const containers = (): Promise<string> => onServer('docker ps -q');
const inApp = (stack: string, script: string): Promise<string> =>
  onServer(`docker exec $(docker ps -qf name=${stack}_app) sh -ec '${script}'`);

function writeApp(fields: object): Promise<void> {
  const app = { image: SLEEP, stop_grace_period: '0s', ...fields };
  return hosts.laptop.write('compose.yaml', JSON.stringify({ services: { app } }));
}

beforeAll(async () => {
  hosts = await startSshHosts(1);
  await hosts.loadImage();
  await onLaptop('natswarm node add root@s1 --init');
});
afterAll(() => hosts?.down());

test('a deploy drops write bits and metadata files', async () => {
  await writeApp({ volumes: ['./conf:/conf:ro', './run.sh:/run.sh:ro'] });
  await onLaptop(`umask 002; mkdir conf; touch conf/{empty,desktop.ini}
    echo 1 | tee run.sh conf/{a,'b$',key,.DS_Store,._a,Thumbs.db}
    chmod 666 conf/a; chmod 775 run.sh; chmod 660 conf/{key,Thumbs.db}`);
  expect(await deploy('shop')).not.toContain('Warning');
  expect(await inApp('shop', 'cd /conf; echo $(stat -c %n:%a $(ls -A) /run.sh)')).toBe(
    'a:644 b$:644 empty:644 key:640 /run.sh:755',
  );
});

test('a checkout with another umask and other metadata files replaces no container', async () => {
  const before = await containers();
  await onLaptop('chmod -R g+w,o-w conf run.sh; echo 3 | tee conf/{.DS_Store,._key}');
  await deploy('shop');
  expect(await containers()).toBe(before);
});

/** The real bsdtar. It generates `._` files only on macOS, so this script adds one under the same condition. */
const macTar = `#!/bin/sh
[ -n "$COPYFILE_DISABLE" ] || { touch ~/._1.sql; set -- "$@" -C ~ ._1.sql; }
exec bsdtar "$@"`;

test('the tar of macOS fills a volume with exactly the directory’s files and modes', async () => {
  await writeApp({ volumes: ['./sql:/sql', './sql/-absent:/absent'] });
  await hosts.laptop.write('mac/tar', macTar);
  await onLaptop('install -D mac/tar ~/mac/tar; mkdir sql; umask 0; touch sql/{1.sql,._own}');
  await deploy('db', 'PATH=~/mac:$PATH natswarm');
  expect(await inApp('db', 'cd /sql; echo $(ls -A) $(stat -c %a 1.sql)')).toBe(
    '-absent ._own 1.sql 666',
  );
});

test('a deploy warns if the service’s user cannot write to a new volume, and its remedy works', async () => {
  await writeApp({ user: '1000', volumes: ['./uploads:/uploads'] });
  await onLaptop('mkdir -m 755 uploads; touch uploads/.gitkeep');
  const warning = /user 1000 cannot write to \/uploads.* on s1 .*?: (.*)/;
  const output = await deploy('site');
  expect(output).toMatch(warning);
  await expect(inApp('site', 'touch /uploads/a')).rejects.toThrow('Permission denied');
  await onServer(warning.exec(output)?.[1] ?? '');
  await inApp('site', 'touch /uploads/a /uploads/.gitkeep');
  expect(await deploy('site')).not.toContain('Warning');
});
