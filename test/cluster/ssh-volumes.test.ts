// New volumes of a project that is deployed over SSH. Each test continues from the previous one.

import { afterAll, beforeAll, test as always, expect } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
let hosts: SshHosts;

const onLaptop = (script: string): Promise<string> => mustRunLong(hosts.laptop, script);
const onServer = (script: string): Promise<string> => mustRunLong(hosts.host(1), script);
const deploy = (): Promise<string> => onLaptop('natswarm deploy --resolve-image=never shop 2>&1');
const inApp = (script: string): Promise<string> =>
  onServer(`docker exec $(docker ps -q) sh -ec '${script}'`);

async function removeStack(): Promise<void> {
  await onLaptop('docker stack rm shop');
  await until(async () => (await onServer('docker ps -aq')) === '', 60_000, 'the removal');
}

beforeAll(async () => {
  hosts = await startSshHosts(1);
  await hosts.loadImage();
  // the image has /built, which belongs to root, and lacks /new
  await hosts.laptop.write('Dockerfile', `FROM ${SLEEP}\nWORKDIR /built\n`);
  const volumes = ['./data:/new', './more:/built', 'named:/named'];
  const user = await onLaptop('id -u');
  const app = { build: '.', user, stop_grace_period: '0s', volumes };
  await hosts.laptop.write(
    'compose.yaml',
    JSON.stringify({ services: { app }, volumes: { named: {} } }),
  );
  await onLaptop('mkdir -m 750 data more && natswarm node add root@s1 --init');
});
afterAll(() => hosts?.down());

test('the volume of an empty directory gets its owner and mode', async () => {
  expect(await deploy()).not.toContain('Warning');
  expect(await inApp('stat -c %u:%g:%a /new /built; touch /new/a /built/a')).toBe(
    await onLaptop('stat -c %u:%g:%a data more'),
  );
  const container = await onServer('docker ps -q');
  expect(await deploy()).not.toContain('Copying');
  expect(await onServer('docker ps -q')).toBe(container);
});

test('a deploy warns of the volumes that were deleted after the stack’s removal, and only once', async () => {
  const settings = `RESTIC_REPOSITORY=${await onServer('mktemp -d -p /run')}\nRESTIC_PASSWORD=x`;
  await onLaptop(`echo '${settings}' | docker secret create restic -`);
  await onLaptop(
    'natswarm volume backup shop_dir-data --secret restic && docker service rm shop_dir-data-backup',
  );
  await removeStack();
  await onServer('docker volume rm shop_named shop_dir-data');
  await until(
    async () => !/shop_named|shop_dir-data/.test(await onServer('natswarm volume ls')),
    90_000,
    'the swarm to notice',
  );
  expect(new Set((await deploy()).match(/\S+(?= was removed from its node)/g))).toEqual(
    new Set(['shop_dir-data', 'shop_named']),
  );
  expect(await inApp('touch /new/b; echo /new/* /built/*')).toBe('/new/b /built/a');
  await expect(onLaptop('natswarm volume backup shop_dir-data --secret restic')).rejects.toThrow(
    '--new-history',
  );
  await removeStack();
  expect(await deploy()).not.toContain('was removed');
});

test('it also warns right after the deletion', async () => {
  await removeStack();
  await onServer('docker volume rm shop_named');
  expect(await deploy()).toContain('volume shop_named was removed from its node');
});

test('a deploy is refused if files that Git tracks have changed since they filled a volume', async () => {
  await removeStack();
  const tryDeploy = async (mount: string, labels = {}, flags = ''): Promise<string> => {
    const app = { image: SLEEP, stop_grace_period: '0s', volumes: [mount], deploy: { labels } };
    await hosts.laptop.write('site.yaml', JSON.stringify({ services: { app } }));
    return onLaptop(
      `cp site.yaml site/compose.yaml; cd site; natswarm deploy --resolve-image=never ${flags} 2>&1; echo "exit $?"`,
    );
  };
  const commit = 'git add . && git -c user.name=a -c user.email=a@example.org commit -qm page';
  await onLaptop('mkdir -p site/html; cd site; git init -q; echo one >html/index.html');
  expect(await tryDeploy('./html:/html')).toMatch(/exit 0$/);
  await onLaptop(`cd site; ${commit}; cd ..; mv site first; git clone -q first site`);
  await onLaptop('echo rows >site/html/local.db');
  expect(await tryDeploy('./html:/html')).toMatch(/exit 0$/);

  await onLaptop('rm site/html/local.db; echo two >site/html/index.html');
  const container = await onServer('docker ps -q');
  for (const flags of ['--dry-run', ''])
    expect(await tryDeploy('./html:/html', {}, flags)).toMatch(
      /site_dir-html \(index.html\).*":ro".*"\.\/html=none".*exit 1$/s,
    );
  const kept = await tryDeploy('./html:/html', { 'natswarm.directories': './html=none' });
  expect(kept).toMatch(/exit 0$/);
  expect([await onServer('docker ps -q'), await inApp('cat /html/*')]).toEqual([container, 'one']);

  await onLaptop('tar -C site/html -c . | natswarm volume import site_dir-html --overwrite');
  expect(await tryDeploy('./html:/html')).toMatch(/exit 0$/);
  expect(await inApp('cat /html/*')).toBe('two');

  await onLaptop('echo three >site/html/index.html');
  expect(await tryDeploy('./html:/html')).toMatch(/exit 1$/);
  await onLaptop('docker stack rm --detach=false site');
  await until(
    async () => (await onServer('docker ps -aq')) === '',
    20_000,
    'the containers to be removed',
  );
  await onServer('docker volume rm site_dir-html');
  expect(await tryDeploy('./html:/html')).toMatch(/exit 0$/);
  expect(await inApp('cat /html/*')).toBe('three');

  await onLaptop('echo four >site/html/index.html');
  expect(await tryDeploy('./html:/html:ro')).toMatch(/exit 0$/);
  expect(await inApp('cat /html/*')).toBe('four');
});

test('--allow-unsafe deploys an added seccomp profile without changing a mount', async () => {
  const volumes = ['./rows:/rows', './conf:/conf:ro', './key:/key:ro', './page:/page'];
  const write = (more: object): Promise<void> => {
    const app = { image: SLEEP, stop_grace_period: '0s', volumes, ...more };
    // this one has no volume, which would have its other mounts converted too
    const services = { app, reader: { ...app, volumes: volumes.slice(1) } };
    return hosts.laptop.write('unsafe.yaml', JSON.stringify({ services }));
  };
  const command = 'natswarm deploy --resolve-image=never --file unsafe.yaml unsafe';
  const containers = (): Promise<string> => onServer('docker ps -q --filter name=unsafe_');
  await onLaptop(
    'mkdir rows conf; for file in conf/a key page; do echo x >$file; done; chmod 600 key',
  );
  await write({});
  await onLaptop(command);
  const before = await containers();

  await write({ security_opt: ['seccomp=strict.json'] });
  await expect(onLaptop(command)).rejects.toThrow('--allow-unsafe');
  expect(await onLaptop(`${command} --allow-unsafe 2>&1`)).toContain('Warning: app: security_opt');
  expect([before.split('\n').length, await containers()]).toEqual([2, before]);
});
