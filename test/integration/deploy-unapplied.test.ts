// Edits of a Compose file that `natswarm deploy` does not apply: its refusals and warnings, and the remedies that they name.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { findCompose } from '../../compose/read/compose.ts';
import { mapped } from '../../compose/translate/supported-fields.ts';
import { mtuOption } from '../../domain/model/network.ts';
import { type Outcome, runProcess } from '../../lib/process.ts';
import { letIn } from '../support/bus-clients.ts';
import { builtEntry, type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, loadImages, run, SLEEP, startEngine } from '../support/engine.ts';
import { releasedProgram } from '../support/released-program.ts';
import { latestRelease } from '../support/releases.ts';

let dir: string;
let engine: Engine;
let daemon: Daemon;

beforeAll(async () => {
  dir = await mkdtemp('/dev/shm/natswarm-deploy-unapplied-');
  engine = await startEngine({ name: 'deploy-unapplied' });
  await loadImages(engine);
  daemon = await startDaemon(engine, { enter: () => engine.enter, runDir: '/run/natswarm' });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
  expect(await daemon.natswarm({}, 'swarm', 'encrypt', '--off')).toMatchObject({ code: 0 });
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
  if (dir !== undefined) await rm(dir, { recursive: true, force: true });
});

interface Project {
  readonly services: Readonly<Record<string, object>>;
  readonly networks?: object;
  readonly volumes?: object;
}

function textOf(project: Project): string {
  const services = mapped(project.services, (fields) => ({
    image: SLEEP,
    stop_grace_period: '0s',
    ...fields,
  }));
  return JSON.stringify({ ...project, services });
}

async function fileOf(project: Project): Promise<string> {
  const file = join(dir, 'compose.yaml');
  await writeFile(file, textOf(project));
  return file;
}

/** Runs a program's deploy command. `stdout` has both output streams, in the order in which a user sees them. */
function deployWith(program: string, args: readonly string[], input = ''): Promise<Outcome> {
  const flags = [`--host=unix://${daemon.socket}`, '--resolve-image=never', '--timeout=90s'];
  const command = [process.execPath, program, 'deploy', ...flags, ...args];
  return runProcess(['sh', '-c', 'exec "$@" 2>&1', 'sh', ...command], { env: process.env, input });
}

const deploy = async (stack: string, project: Project, ...flags: string[]): Promise<Outcome> =>
  deployWith(builtEntry, ['--file', await fileOf(project), ...flags, stack]);

const withoutWarning = { code: 0, stdout: expect.not.stringContaining('Warning') };
const lastLine = ({ stdout }: Outcome): string => stdout.trimEnd().split('\n').at(-1) ?? '';
const inside = (service: string, script: string): Promise<string> =>
  daemon.mustDocker('exec', `${service}.1`, 'sh', '-c', script);
const tasksOf = (...services: string[]): Promise<string> =>
  daemon.mustDocker('service', 'ps', '--quiet', ...services);
const servicesOf = async (stack: string): Promise<readonly string[]> =>
  (await daemon.mustDocker('stack', 'services', '--format={{.Name}}', stack)).split('\n');

async function runAdvisedCommand({ stdout }: Outcome): Promise<void> {
  const [, command = ''] = /run "docker (\w+ rm [^"]+)"/.exec(stdout) ?? [];
  await daemon.mustDocker(...command.split(' '));
}

/** A database with a named and an anonymous volume, and a client that exits unless it can reach the database at its start. */
const shopOn = (back: object): Project => ({
  services: {
    db: {
      entrypoint: ['sh', '-c', 'touch /index.html; httpd -f'],
      healthcheck: { test: 'wget -qO- 127.0.0.1', interval: '1s' },
      volumes: ['data:/named', '/anonymous'],
      networks: ['back'],
    },
    web: {
      entrypoint: ['sh', '-c', 'wget -qO- db && sleep 999'],
      depends_on: { db: { condition: 'service_healthy' } },
      networks: ['back'],
    },
  },
  networks: { back },
  volumes: { data: {} },
});
const writeData = 'echo one >/named/row; echo two >/anonymous/row';
const readData = 'wget -qO- db/named/row db/anonymous/row';

test('each changed setting of a network is named, and a new name applies them without losing data', async () => {
  expect(await deploy('shop', shopOn({}))).toMatchObject(withoutWarning);
  await inside('shop_db', writeData);
  expect(await inside('shop_db', 'ip route')).toContain('default');
  const tasks = await tasksOf('shop_db', 'shop_web');

  const changed = {
    internal: true,
    attachable: true,
    driver_opts: { encrypted: '', [mtuOption]: 1300 },
    ipam: { config: [{ subnet: '10.77.0.0/24' }] },
  };
  const planned = await deploy('shop', shopOn(changed), '--dry-run', '--allow-unsafe');
  expect(planned.code).toBe(0);
  const warning = planned.stdout.slice(planned.stdout.indexOf('Warning: network shop_back '));
  for (const field of ['internal', 'attachable', 'encrypted', mtuOption, 'subnet'])
    expect(warning).toContain(`${field}: `);
  expect(warning).toContain('natswarm swarm encrypt');
  expect(warning).toContain('networks.back.name');
  for (const flags of [['--detach'], []]) {
    const { code, stdout } = await deploy('shop', shopOn(changed), '--allow-unsafe', ...flags);
    expect([code, stdout.slice(-warning.length)]).toEqual([0, warning]);
  }
  expect(await daemon.natswarm({}, 'swarm', 'encrypt')).toMatchObject({ code: 0 });
  expect(await deploy('shop', shopOn({ driver_opts: { encrypted: '' } }))).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('encrypted anyway'),
  });
  expect(await daemon.natswarm({}, 'swarm', 'encrypt', '--off')).toMatchObject({ code: 0 });
  expect(await tasksOf('shop_db', 'shop_web')).toBe(tasks);

  const renamed = shopOn({ ...changed, name: 'shop_back2' });
  expect(await deploy('shop', renamed)).toMatchObject(withoutWarning);
  await runAdvisedCommand(planned);
  expect(await inside('shop_web', readData)).toBe('one\ntwo');
  expect(await inside('shop_db', 'ip route')).not.toContain('default');
  expect(await inside('shop_db', 'ip address')).toContain('10.77.0.');
  expect(await deploy('shop', renamed, '--dry-run')).toMatchObject(withoutWarning);
});

test('a network with a fixed subnet is changed by way of a temporary one', async () => {
  const ipam = { config: [{ subnet: '10.78.0.0/24' }] };
  expect(await deploy('fixed', shopOn({ ipam }))).toMatchObject(withoutWarning);
  await inside('fixed_db', writeData);
  const wanted = shopOn({ ipam, internal: true });
  const refused = await deploy('fixed', wanted);
  expect(refused).toMatchObject({ code: 1, stdout: expect.stringContaining('omit its "ipam"') });

  expect(await deploy('fixed', shopOn({ internal: true, name: 'temporary' }))).toMatchObject(
    withoutWarning,
  );
  await runAdvisedCommand(refused);
  expect(await deploy('fixed', wanted)).toMatchObject(withoutWarning);
  expect(await inside('fixed_web', readData)).toBe('one\ntwo');
  expect(await inside('fixed_db', 'ip route')).not.toContain('default');
  expect(await inside('fixed_db', 'ip address')).toContain('10.78.0.');
});

const onDevice = { driver_opts: { type: 'none', o: 'bind', device: '/run/vault' } };

/** A service with a volume, and the protections that are given. */
const vault = (version: number, { service = {}, network = {}, volume = {} } = {}): Project => ({
  services: { db: { environment: { VERSION: version }, volumes: ['data:/data'], ...service } },
  networks: { default: network },
  volumes: { data: volume },
});

test('a protection that is added to a deployed stack, and would not be in force, deploys nothing', async () => {
  expect(await deploy('vault', vault(1))).toMatchObject(withoutWarning);
  await inside('vault_db', 'echo rows >/data/file');
  const state = (): Promise<string> => daemon.mustDocker('service', 'inspect', 'vault_db');
  const [before, tasks] = [await state(), await tasksOf('vault_db')];
  const added = {
    'internal: true': { network: { internal: true } },
    'natswarm swarm encrypt': { network: { driver_opts: { encrypted: '' } } },
    security_opt: { service: { security_opt: ['seccomp=strict.json'] } },
    'volumes.data.name': { volume: onDevice },
  };
  for (const [named, protection] of Object.entries(added)) {
    const refused = await deploy('vault', vault(2, protection));
    expect(refused).toMatchObject({ code: 1, stdout: expect.stringContaining(named) });
    expect(lastLine(refused)).toContain('--allow-unsafe');
  }
  expect(await state()).toBe(before);

  const withDevice = vault(1, { volume: onDevice });
  expect(await deploy('vault', withDevice, '--allow-unsafe')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('Warning: volume vault_data '),
  });
  expect(await tasksOf('vault_db')).toBe(tasks);
  expect(await deploy('vault', withDevice, '--dry-run')).toMatchObject({ code: 1 });

  await daemon.mustDocker('service', 'scale', 'vault_db=0');
  await daemon.mustDocker('service', 'rm', 'vault_db');
  expect(await deploy('vault', withDevice)).toMatchObject({ code: 1 });
  const volumeDir = ['volume', 'inspect', '--format={{.Mountpoint}}', 'vault_data'];
  const copy = ['cp', '-a', await engine.mustDocker(...volumeDir), '/run/vault'];
  expect(await run([...engine.enter, ...copy])).toMatchObject({ code: 0 });
  const renamed = vault(1, { volume: { ...onDevice, name: 'vault_data2' } });
  expect(await deploy('vault', renamed)).toMatchObject({ code: 0 });
  await inside('vault_db', 'echo more >>/data/file');
  expect((await run([...engine.enter, 'cat', '/run/vault/file'])).stdout).toBe('rows\nmore\n');
});

test('a volume’s new file server is refused, unless the stack is already deployed with it', async () => {
  // Without replicas, nothing mounts the share.
  const shareOn = (addr: string, name = 'share_data'): Project => ({
    services: { db: { volumes: ['data:/data'], deploy: { replicas: 0 } } },
    volumes: {
      data: { name, driver_opts: { type: 'cifs', o: optionsOn(addr), device: '//nas/rows' } },
    },
  });
  const optionsOn = (addr: string): string => `username=db,password=sesame,addr=${addr}`;
  const options = ['type=cifs', `o=${optionsOn('127.0.0.2')}`, 'device=//nas/rows'];
  await engine.mustDocker(
    'volume',
    'create',
    ...options.map((one) => `--opt=${one}`),
    'share_data',
  );
  expect(await deploy('share', shareOn('127.0.0.2'))).toMatchObject(withoutWarning);
  const state = (): Promise<string> => daemon.mustDocker('service', 'inspect', 'share_db');
  const before = await state();

  const mismatch = 'addr in driver_opts.o: 127.0.0.3 in the file, 127.0.0.2 on the volume';
  const expectMismatch = async (code: number, ...flags: string[]): Promise<void> => {
    const outcome = await deploy('share', shareOn('127.0.0.3'), ...flags);
    expect(outcome).toMatchObject({ code, stdout: expect.stringContaining(mismatch) });
    expect(outcome.stdout).not.toContain('sesame');
  };
  await expectMismatch(1, '--dry-run');
  await expectMismatch(1);
  expect(await state()).toBe(before);
  await expectMismatch(0, '--allow-unsafe');
  await expectMismatch(1);

  const file = await fileOf(shareOn('127.0.0.3'));
  await daemon.mustDocker('stack', 'deploy', '--resolve-image=never', '-c', file, 'share');
  await expectMismatch(0);

  expect(await deploy('share', shareOn('127.0.0.3', 'share_data2'))).toMatchObject({
    code: 0,
    stdout: expect.not.stringContaining('not in force'),
  });
  expect(await state()).toContain('share_data2');
});

test('a deploy and its dry run name the volume that a service gives up for a new one', async () => {
  const notes = (...volumes: string[]): Project => ({
    services: { db: { volumes } },
    volumes: { first: {}, second: { name: 'notes17' }, third: {} },
  });
  const warns = (text: RegExp) => ({ stdout: expect.stringMatching(text) });
  expect(await deploy('notes', notes('/data'))).toMatchObject(withoutWarning);
  expect(await deploy('notes', notes('first:/data'))).toMatchObject(
    warns(
      /Warning: notes_db starts without notes_db\.1-data\.\w+ on node \S+, and mounts notes_first /,
    ),
  );
  await inside('notes_db', 'echo rows >/data/file');
  for (const flags of [['--dry-run'], []])
    expect(await deploy('notes', notes('second:/data'), ...flags)).toMatchObject(
      warns(/Warning: db starts without notes_first on node \S+, and mounts notes17 at \/data /),
    );
  expect(await deploy('notes', notes('second:/data'))).toMatchObject(withoutWarning);
  expect(await deploy('notes', notes('first:/data'))).toMatchObject(withoutWarning);
  expect(await inside('notes_db', 'cat /data/file')).toBe('rows');

  await daemon.mustDocker('service', 'rm', 'notes_db');
  expect(await deploy('notes', notes('third:/data'), '--dry-run')).toMatchObject(
    warns(/Warning: db starts without notes_first on node \S+, which notes_db has used/),
  );
});

test('a stack whose protections 0.6.0 has ignored takes an urgent fix with --allow-unsafe', async () => {
  const ignored = {
    service: { security_opt: ['seccomp=strict.json'] },
    network: { internal: true },
    volume: onDevice,
  };
  const released = releasedProgram('5ab45661', dir);
  for (const project of [vault(1), vault(1, ignored)]) {
    const args = ['--file', await fileOf(project), 'earlier'];
    expect(await deployWith(released, args)).toMatchObject({ code: 0 });
  }
  await inside('earlier_db', 'echo rows >/data/file');
  expect(await deploy('earlier', vault(2, ignored))).toMatchObject({ code: 1 });
  expect(await deploy('earlier', vault(2, ignored), '--allow-unsafe')).toMatchObject({ code: 0 });
  expect(await inside('earlier_db', 'echo $VERSION; cat /data/file')).toBe('2\nrows');
});

test.each(['docker', latestRelease])(
  'an unchanged file that %s has deployed causes no warning',
  async (deployer) => {
    const stack = `by-${deployer}`;
    await daemon.mustDocker('network', 'create', '--driver=overlay', '--internal', stack);
    const networks = {
      default: {},
      shared: { external: true, name: stack },
      // Only natswarm deploy accepts a bridge.
      driven: { driver: deployer === 'docker' ? 'overlay' : 'bridge' },
      custom: {
        name: `${stack}-custom`,
        internal: true,
        attachable: true,
        labels: { price: '$$5' },
        driver_opts: { encrypted: 'true', [mtuOption]: 1300 },
        ipam: { driver: 'default', config: [{ subnet: 'fd00:79::/64' }] },
      },
    };
    const project = {
      services: { app: { networks: Object.keys(networks), deploy: { replicas: 0 } } },
      networks,
    };
    const file = await fileOf(project);
    const first =
      deployer === 'docker'
        ? await daemon.docker('stack', 'deploy', '--resolve-image=never', '-c', file, stack)
        : await deployWith(releasedProgram(deployer, dir), ['--file', file, stack]);
    expect(first).toMatchObject({ code: 0 });
    expect(await deploy(stack, project)).toMatchObject(withoutWarning);
    await daemon.mustDocker('stack', 'rm', stack);
  },
);

test('a deleted service is named until --prune removes it, but a dispatched job never is', async () => {
  const render = { deploy: { mode: 'replicated-job', labels: { 'natswarm.job.parameters': '' } } };
  const kept = { services: { web: {}, render } };
  expect(await deploy('app', { services: { ...kept.services, admin: {} } })).toMatchObject(
    withoutWarning,
  );
  const client = await letIn(daemon.socket, dir, 'caller', 'service.dispatch');
  const dispatch = ['send', client, 'service.dispatch', 'id=app_render', 'key=1'];
  expect(await run([...engine.enter, process.execPath, builtEntry, ...dispatch])).toMatchObject({
    code: 0,
  });
  const tasks = await tasksOf('app_admin', 'app_web');

  const warning = expect.stringMatching(/^Warning: service app_admin is .* deploy with --prune/);
  for (const flags of [['--dry-run'], ['--detach'], []]) {
    const outcome = await deploy('app', kept, ...flags);
    expect([outcome.code, lastLine(outcome)]).toEqual([0, warning]);
  }
  expect(lastLine(await deployWith(builtEntry, ['--file=-', 'app'], textOf(kept)))).toEqual(
    warning,
  );
  expect(await tasksOf('app_admin', 'app_web')).toBe(tasks);

  expect(await deploy('app', kept, '--prune')).toMatchObject(withoutWarning);
  expect(await servicesOf('app')).toEqual([
    'app_render',
    expect.stringMatching(/^app_render-/),
    'app_web',
  ]);
});

test('as in Compose, a service of an inactive profile is no orphan, and the remedy spares it', async () => {
  const kept = { services: { web: {}, 'debug.ui': { profiles: ['debug'] } } };
  const all = { services: { ...kept.services, admin: {} } };
  const compose = [...(await findCompose()), '--project-name=oracle'];
  const env = { ...process.env, DOCKER_HOST: `unix://${engine.socket}` };
  await runProcess([...compose, '--file', await fileOf(all), '--profile=debug', 'create'], { env });
  const { stderr } = await runProcess([...compose, '--file', await fileOf(kept), 'create'], {
    env,
  });
  expect(stderr).toMatch(/orphan containers \(\[?oracle-admin-1\]?\)/);

  expect(await deploy('tools', all, '--profile=debug')).toMatchObject(withoutWarning);
  const warned = await deploy('tools', kept);
  expect(lastLine(warned)).toMatch(/^Warning: service tools_admin is .* --prune would also remove/);
  await runAdvisedCommand(warned);
  expect(await deploy('tools', kept)).toMatchObject(withoutWarning);
  expect(await servicesOf('tools')).toEqual(['tools_debug-ui', 'tools_web']);
});

test('a failed deploy prints the warnings, and still ends with its error', async () => {
  const site = { ports: ['8080:80'], deploy: { replicas: 0 } };
  expect(await deploy('moved', { services: { old: site } })).toMatchObject(withoutWarning);
  const failed = await deploy('moved', {
    services: { new: site },
    networks: { default: { attachable: true } },
  });
  expect(failed.code).toBe(1);
  expect(failed.stdout).toContain('Warning: service moved_old ');
  expect(failed.stdout).toContain('Warning: network moved_default ');
  expect(lastLine(failed)).toMatch(/^natswarm: .*8080/);
});
