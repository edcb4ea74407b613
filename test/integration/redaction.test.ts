// Tasks fail in each way with a marker in all free text of their specs, and no report of the failures contains it.
// The tests build on each other.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BackupNode } from '../support/backup-node.ts';
import { SLEEP, until } from '../support/engine.ts';
import { createPlugin } from '../support/managed-plugin.ts';
import { RunningCommand } from '../support/running-command.ts';
import { said } from '../support/swarm-hosts.ts';

const marker = 'zq7marker';
const otherMarker = 'yk4hidden';
/** The marker around characters that the engine escapes, or at which it splits. */
const awkward = `${marker}"\\,é ${marker}`;

/** Receives alerts and traces, and prints each request. */
const receiver = `require('node:http').createServer(async (request, response) => {
  console.log(request.url, await require('node:stream/consumers').text(request));
  response.end('{}');
}).listen(8001, '127.0.0.1', () => console.log('listening'))`;
/** A driver of secrets, networks and volumes that quotes each request in its error. */
const driver = (
  socket: string,
): string => `require('node:http').createServer(async (request, response) => {
  const text = await require('node:stream/consumers').text(request);
  const fails = /GetSecret|CreateNetwork|VolumeDriver.(Create|Get)$/.test(request.url) || text.includes('early');
  const Options = JSON.parse(text || '{}')?.Options;
  response.end(JSON.stringify(fails ? { Err: 'refused: ' + text } : { Implements: ['VolumeDriver'], Scope: 'global', Options }));
}).listen('/run/docker/plugins/${socket}.sock', () => console.log('listening'))`;

let node: BackupNode;
let received: RunningCommand;
let volumeDriver: RunningCommand;
let dashboard: RunningCommand;

beforeAll(async () => {
  node = await BackupNode.start();
  const { engine, daemon } = node;
  received = new RunningCommand([...engine.enterNetwork, process.execPath, '-e', receiver]);
  await until(() => received.stdout !== '', 20_000, 'the receiver');
  daemon.env = { NATSWARM_TRACE_ENDPOINT: 'http://127.0.0.1:8001' };
  await daemon.signal('SIGTERM');
  const types = ['docker.secretprovider/1.0', 'docker.networkdriver/1.0'];
  await createPlugin(engine, 'quoting', { types, program: driver('plugin') });
  await engine.mustDocker('plugin', 'enable', 'quoting');
  volumeDriver = new RunningCommand([...engine.enter, process.execPath, '-e', driver('disks')]);
  await until(() => volumeDriver.stdout !== '', 20_000, 'the volume driver');
  // The engine loads a legacy plugin at its first use, and the daemon reports it at its start.
  await engine.mustDocker('volume', 'ls');
  await daemon.start();
  await until(async () => (await daemon.docker('node', 'ls')).code === 0, 30_000, 'the leader');
  await node.secret('hook', 'URL=http://127.0.0.1:8001/alerts\nSIGNING_KEY=a-key-of-the-test');
  const added = await natswarm('alert', 'add', 'hook', '--secret=hook', '--type=webhook');
  if (!added.includes('Added')) throw new Error(added);
  const watch = ['-sN', '--unix-socket', daemon.socket, 'http://localhost/natswarm/watch'];
  dashboard = new RunningCommand(['curl', ...watch]);
}, 200_000);
afterAll(async () => {
  await dashboard?.[Symbol.asyncDispose]();
  await received?.[Symbol.asyncDispose]();
  await node?.stop();
  await volumeDriver?.[Symbol.asyncDispose]();
});

const natswarm = async (...args: string[]): Promise<string> =>
  said(await node.daemon.natswarm({ timeoutMs: 180_000 }, ...args));

async function create(kind: string, body: object): Promise<string> {
  const { status, text, body: made } = await node.daemon.api('POST', `/${kind}/create`, body);
  if (status !== 201) throw new Error(text);
  const { ID, Id } = made as { readonly ID?: string; readonly Id?: string };
  return ID ?? Id ?? '';
}

/** Has the marker wherever it does not prevent a start. */
const marked = {
  Image: SLEEP,
  Command: ['sh', '-c', `exit 3 # ${marker}`],
  Args: [marker],
  Env: [`PASSWORD=${awkward}`],
  Labels: { note: marker },
  Hostname: marker,
  Dir: `/${marker}`,
  Hosts: [`127.0.0.1 ${marker}`],
  DNSConfig: { Search: [marker], Options: [marker] },
  Healthcheck: { Test: ['CMD-SHELL', `echo ${marker}; false`], Interval: 1e8, Retries: 1 },
};

/** Creates a service, and resolves with the error of its task. */
async function errorOf(Name: string, container: object, more: object = {}): Promise<string> {
  const ContainerSpec = { ...marked, StopGracePeriod: 0, ...container };
  const TaskTemplate = { ContainerSpec, RestartPolicy: { Condition: 'none' }, ...more };
  // A service that is not restarted causes an alert only if it has a port.
  const EndpointSpec = { Ports: [{ TargetPort: 80, PublishMode: 'host' }] };
  await create('services', { Name, Labels: { note: marker }, TaskTemplate, EndpointSpec });
  const ps = ['service', 'ps', '--no-trunc', '--format={{.Error}}', Name];
  let error = '';
  await until(async () => (error = await node.daemon.mustDocker(...ps)) !== '', 60_000, Name);
  return error;
}

const volume = (Source: string, Options: object, Name = 'local'): object => ({
  Mounts: [
    { Type: 'volume', Source, Target: '/v', VolumeOptions: { DriverConfig: { Name, Options } } },
  ],
});
const logging = (Name: string, Options: object): object => ({ LogDriver: { Name, Options } });
/** Fails only on a node, because the leader validates templates with another hostname. */
const template = `${marker}{{if eq .Node.Hostname "one"}}{{.${marker}}}{{end}}`;
const seccomp = { Mode: 'custom', Profile: btoa(JSON.stringify({ defaultAction: marker })) };

test.each<[string, object, string, object?]>([
  ['program', { Command: ['nginx'] }, 'exec: "nginx": executable file not found in $PATH'],
  [
    'entrypoint',
    { Command: [`redis-server --requirepass ${awkward}`] },
    'redis-server [redacted entrypoint]": executable file not found',
  ],
  [
    'path',
    { Command: [`/bin/db -p ${awkward}`] },
    'stat /bin/db [redacted entrypoint]: no such file',
  ],
  ['long', { Command: [`db ${`${marker} `.repeat(1_000)}`] }, 'db [redacted entrypoint] '],
  ['command', { Command: [], Args: [`--password=${awkward}`] }, '[redacted command]'],
  ['nameless', { Env: [`=${marker}1`] }, 'invalid environment variable: =[redacted environment]'],
  ['null', { Env: [`KEY=${marker}1\0${marker}2`] }, 'KEY=[redacted environment.KEY]'],
  ['template', { Env: [`KEY=${template}`] }, 'expanding env failed'],
  ['user', { User: `${marker}1` }, 'unable to find user [redacted user]: no matching'],
  ['group', { Groups: [`${marker}1`] }, 'unable to find group [redacted group_add]: no matching'],
  ['relative', { Dir: `${marker}1` }, "the working directory '[redacted working_dir]' is invalid"],
  ['workdir', { Dir: `/bin/sh/${marker}1` }, '[redacted working_dir]: not a directory'],
  ['signal', { StopSignal: `${marker}1` }, 'invalid signal: [redacted stop_signal]'],
  ['hosts', { Hosts: [`${marker}1 db`] }, '[redacted extra_hosts]'],
  ['capability', { CapabilityAdd: [`${marker}1`] }, '[redacted cap_add]'],
  ['ulimit', { Ulimits: [{ Name: `${marker}1`, Soft: 1, Hard: 1 }] }, '[redacted ulimits]'],
  ['seccomp', { Privileges: { Seccomp: seccomp } }, 'is not a valid action for seccomp'],
  ['sysctl', { Sysctls: { 'net.core.somaxconn': marker } }, 'somaxconn: invalid argument'],
  ['exit', { Healthcheck: { Test: ['NONE'] } }, 'task: non-zero exit (3)'],
  ['health', { Command: ['sh', '-c', 'sleep 999'] }, 'unhealthy container'],
  [
    'mount',
    volume('aa', { type: 'tmpfs', device: `${marker}1`, o: `ro,secret=${awkward}` }),
    'data: [redacted driver_opts.o]: invalid argument',
  ],
  ['size', volume('bb', { size: `${marker}1` }), 'parsing "[redacted driver_opts.size]"'],
  ['plugin', volume('cc', { token: `${marker}1` }, 'disks'), '[redacted driver_opts.token]'],
  [
    'log',
    {},
    'parsing "[redacted logging.options.max-size]"',
    logging('json-file', { 'max-size': `${marker}1` }),
  ],
  [
    'url',
    {},
    '[redacted logging.options.gelf-address]',
    logging('gelf', { 'gelf-address': `udp://${awkward}@127.0.0.1` }),
  ],
])('the failure "%s" names its cause', async (name, container, expected, more = {}) => {
  expect(await errorOf(name, container, more)).toContain(expected);
});

test('the failure of a secret driver names its cause', async () => {
  const spec = { Name: 'driven', Driver: { Name: 'quoting' }, Labels: { token: `${marker}1` } };
  const File = { Name: 'driven', UID: '0', GID: '0', Mode: 0o444 };
  const Secrets = [{ SecretID: await create('secrets', spec), SecretName: 'driven', File }];
  expect(await errorOf('secret', { Secrets })).toMatch(
    /unable to get secret driven .*refused: .*\[redacted secrets.labels.token]/,
  );
});

test.each([
  ['late', 'quoting', /cannot create network late: .*refused: .*\[redacted driver_opts.parent]/],
  ['early', 'quoting', /refused: .*\[redacted driver_opts.parent]/],
  ['vlan', 'macvlan', /cannot create network vlan: .*\[redacted driver_opts.parent]/],
])('the failure of the network "%s" names its cause', async (Name, Driver, expected) => {
  const Options = { parent: `${marker}1`, [Name]: 'true' };
  const Target = await create('networks', { Name, Driver, Scope: 'swarm', Options });
  expect(await errorOf(Name, {}, { Networks: [{ Target }] })).toMatch(expected);
});

test('the failures of a dump and of a check name their causes', async () => {
  node.cheapRepositories('db');
  await node.daemon.mustDocker(
    ...'service create --quiet --no-resolve-image --name=db --stop-grace-period=0s'.split(' '),
    '--label=natswarm.volumes=pinned',
    '--mount=src=db,dst=/data,volume-label=natswarm.backup.check.timeout=5s',
    `--env=KEY=${otherMarker}`,
    SLEEP,
  );
  await node.shell('db', 'echo row >rows');
  const backUp = (...flags: string[]) =>
    natswarm('volume', 'backup', 'db', '--secret=restic', ...flags);
  const command = `ls -d ${marker}1 $KEY`;
  const outputs = [await backUp('--dump', command)];
  await backUp('--live');
  outputs.push(await natswarm('volume', 'verify', 'db', `--check=${command}`));
  expect(outputs).toEqual(
    ['dump', 'check'].map((field) =>
      expect.stringContaining(
        `ls: [redacted ${field}]: No such file or directory ls: [redacted environment.KEY]: No such file`,
      ),
    ),
  );
}, 400_000);

test('no report of these failures, or of a failed deploy, contains the marker', async () => {
  const file = join(node.engine.dir, 'compose.yaml');
  const cache = { image: SLEEP, entrypoint: [`redis-server --requirepass ${marker}`] };
  await writeFile(file, JSON.stringify({ services: { cache } }));
  const deploy = await natswarm(
    'deploy',
    '-f',
    file,
    '--resolve-image=never',
    '--timeout=20s',
    'shop',
  );
  const requests = (path: string): string =>
    received.stdout
      .split('\n')
      .filter((line) => line.startsWith(path))
      .join('\n');
  const cause = 'redis-server [redacted entrypoint]';
  const alerted = [cause, '[redacted driver_opts.o]', '[redacted secrets.labels.token]'];
  const hasAlerts = (): boolean => alerted.every((text) => requests('/alerts').includes(text));
  await until(hasAlerts, 120_000, 'the alerts');
  const { body: tasks } = await node.daemon.api('GET', '/tasks');
  const reports = {
    deploy,
    alerts: requests('/alerts'),
    traces: requests('/v1/traces'),
    events: await natswarm('events', '--since=1h', '--no-follow', '--json'),
    releases: await natswarm('release', 'ls', 'shop'),
    dashboard: dashboard.stdout,
    statuses: JSON.stringify((tasks as { Status: object }[]).map(({ Status }) => Status)),
    log: node.daemon.log(),
  };
  const leak = new RegExp(`.{0,200}(?:${marker}|${otherMarker}).{0,50}`, 'gi');
  for (const [name, text] of Object.entries(reports)) {
    expect([name, text.includes(cause), text.match(leak)]).toEqual([name, true, null]);
  }
}, 600_000);
