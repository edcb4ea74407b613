// Docker plugins that a service installs, and secrets whose content a plugin provides.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, loadImages, run, SLEEP, startEngine, until } from '../support/engine.ts';
import { createPlugin } from '../support/managed-plugin.ts';
import { startRegistry } from '../support/registry.ts';

const program = `
require('http').createServer((req, res) => {
  let text = '';
  req.on('data', (chunk) => (text += chunk));
  req.on('end', () => {
    const { SecretName, ServiceName, SecretLabels } = JSON.parse(text);
    if (SecretName === 'missing') return res.end(JSON.stringify({ Err: 'no such path' }));
    const value = SecretName === 'greeting'
      ? 'Hello {{ .Service.Name }}'
      : 'hush-' + ServiceName + '-' + SecretLabels.team;
    res.end(JSON.stringify({ Value: Buffer.from(value).toString('base64') }));
  });
}).listen('/run/docker/plugins/plugin.sock');
`;

const remote = 'localhost:5000/vault:1';

let engine: Engine;
let daemon: Daemon;
beforeAll(async () => {
  engine = await startEngine({ name: 'secrets' });
  const types = ['docker.secretprovider/1.0'];
  await Promise.all([loadImages(engine), createPlugin(engine, 'vault', { types, program })]);
  daemon = await startDaemon(engine, { enter: () => engine.enter, runDir: '/run/natswarm' });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
});

const secret = (...args: readonly string[]) =>
  daemon.docker('secret', 'create', '--driver', 'vault', ...args);
const service = (name: string, secrets: readonly string[]) =>
  daemon.mustDocker(
    ...'service create --quiet --detach --no-resolve-image --restart-condition none'.split(' '),
    ...secrets.flatMap((one) => ['--secret', one]),
    `--name=${name}`,
    SLEEP,
  );
const errorOf = (name: string): Promise<string> =>
  daemon.mustDocker('service', 'ps', '--no-trunc', '--format', '{{.Error}}', name);

test('tasks get what the plugin answers for them, and the swarm stores nothing of it', async () => {
  expect(await secret('password')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('desc = plugin vault found but disabled'),
  });
  await engine.mustDocker('plugin', 'enable', 'vault');
  expect(await secret('--label', 'team=a', 'password')).toMatchObject({ code: 0, stderr: '' });
  await secret('--template-driver', 'golang', 'greeting');
  const list = await daemon.mustDocker('secret', 'ls', '--format', '{{.Name}} {{.Driver}}');
  expect(list.split('\n').toSorted()).toEqual(['greeting vault', 'password vault']);

  await service('web', ['password', 'greeting']);
  const containers = (): Promise<string> => engine.mustDocker('ps', '-q', '--filter', 'name=web.1');
  await until(async () => (await containers()) !== '', 20_000, 'the task');
  const files = ['/run/secrets/password', '/run/secrets/greeting'];
  expect(await engine.mustDocker('exec', await containers(), 'cat', ...files)).toBe(
    'hush-web-aHello web',
  );
  // "hush" in base64, too
  const found = await run(['grep', '-rlaE', 'hush|aHVzaC', daemon.stateDir, daemon.logFile]);
  expect(found.stdout).toBe('');
});

test('a task says why it has no secret: the plugin’s reason, or that the manager lacks the plugin', async () => {
  await secret('missing');
  await service('lost', ['missing']);
  await until(async () => (await errorOf('lost')) !== '', 20_000, 'the error');
  expect(await errorOf('lost')).toMatch(
    /unable to get secret missing from driver vault on manager \S+: no such path/,
  );
  await engine.mustDocker('plugin', 'disable', 'vault');
  await service('late', ['password']);
  await until(async () => (await errorOf('late')) !== '', 20_000, 'the error');
  expect(await errorOf('late')).toContain('plugin vault found but disabled');
});

interface Privilege {
  readonly Name: string;
  readonly Description: string;
  readonly Value: readonly string[];
}

test('a service installs a plugin from a registry, keeps it as its spec says, and removes it', async () => {
  const types = ['docker.secretprovider/1.0'];
  await Promise.all([
    startRegistry(engine, 5000),
    createPlugin(engine, remote, { types, program, env: ['PREFIX=none'] }),
  ]);
  await engine.mustDocker('plugin', 'push', remote);
  await engine.mustDocker('plugin', 'rm', remote);
  const { body: needed } = await daemon.api('GET', `/v1.51/plugins/privileges?remote=${remote}`);
  const privileges = (needed as readonly Privilege[]).map(({ Name, Description, Value }) => ({
    name: Name,
    description: Description,
    value: Value,
  }));
  const spec = (Name: string, fields: object) => ({
    Name,
    Mode: { Global: {} },
    TaskTemplate: {
      Runtime: 'plugin',
      RestartPolicy: { Condition: 'none' },
      PluginSpec: {
        name: 'keys',
        remote,
        privileges,
        env: ['PREFIX=a', 'UNDECLARED=b', 'bare'],
        ...fields,
      },
    },
  });
  const create = (body: object) => daemon.api('POST', '/v1.51/services/create', body);
  const plugin = (name: string): Promise<string> =>
    engine
      .docker('plugin', 'inspect', '--format', '{{.Enabled}} {{.Settings.Env}}', name)
      .then(({ stdout }) => stdout.trim());
  const tasks = async (): Promise<string> => {
    const filters = encodeURIComponent('{"runtime":["plugin"]}');
    return (await daemon.api('GET', `/v1.51/tasks?filters=${filters}`)).text;
  };
  const becomes = (text: string, name = 'keys'): Promise<void> =>
    until(async () => (await plugin(name)) === text, 20_000, `${name}: ${text}`);

  expect(await create(spec('keys', {}))).toMatchObject({ status: 201 });
  await becomes('true [PREFIX=a]');
  await until(async () => (await tasks()).includes('UNDECLARED, entry 3'), 5_000, 'the warning');
  expect(await daemon.docker('secret', 'create', '--driver', 'keys', 'key')).toMatchObject({
    code: 0,
  });
  expect(await daemon.mustDocker('service', 'ls', '--format', '{{.Name}}')).not.toContain('keys');
  const { body: shown } = await daemon.api('GET', '/v1.51/services/keys');
  const { Version, Spec } = shown as {
    readonly Version: { readonly Index: number };
    readonly Spec: object;
  };
  expect(Spec).toMatchObject(spec('keys', {}));

  const update = `/v1.51/services/keys/update?version=${Version.Index}`;
  expect(await daemon.api('POST', update, spec('keys', { disabled: true }))).toMatchObject({
    status: 200,
  });
  await becomes('false [PREFIX=a]');
  expect(await daemon.api('DELETE', '/v1.51/services/keys')).toMatchObject({ status: 200 });
  await becomes('');

  // a plugin that somebody has installed by hand stays
  await create(spec('other', { name: 'vault' }));
  await until(async () => (await tasks()).includes('"rejected"'), 20_000, 'the refusal');
  expect(await tasks()).toContain('"Err":"plugin already exists: vault"');
  await daemon.api('DELETE', '/v1.51/services/other');
  await until(async () => (await tasks()).trim() === '[]', 20_000, 'no task');
  expect(await plugin('vault')).toBe('false []');
});

test('a node reports its managed volume plugins, so that services with their volumes run on it', async () => {
  const driver = `require('http').createServer((req, res) => {
    const Volume = { Name: 'files', Mountpoint: '/tmp' };
    res.end(JSON.stringify({ Volume, Volumes: [], Mountpoint: '/tmp', Capabilities: { Scope: 'local' } }));
  }).listen('/run/docker/plugins/plugin.sock');`;
  await createPlugin(engine, 'disks', { types: ['docker.volumedriver/1.0'], program: driver });
  await engine.mustDocker('plugin', 'enable', 'disks');
  await daemon.mustDocker(
    ...'service create --detach --no-resolve-image --name=files'.split(' '),
    '--mount=type=volume,src=files,dst=/files,volume-driver=disks,volume-nocopy',
    SLEEP,
  );
  const nodeOfTask = () => daemon.mustDocker('service', 'ps', '--format={{.Node}}', 'files');
  await until(async () => (await nodeOfTask()) !== '', 30_000, 'the task to be scheduled');
  expect(await errorOf('files')).not.toContain('missing plugin');
});
