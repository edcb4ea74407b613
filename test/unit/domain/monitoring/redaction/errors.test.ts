import { expect, test } from '@jest/globals';
import { failureText } from '../../../../../actors/agent/task-status.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import type { ContainerSpec, Labels, TaskSpec } from '../../../../../domain/model/spec.ts';
import { isStartFailure } from '../../../../../domain/model/task-phase.ts';
import { outputMark, verifyLabel } from '../../../../../domain/volumes/recovery/verify-plan.ts';
import {
  driverErrorText,
  taskErrorText,
} from '../../../../../domain/monitoring/redaction/errors.ts';
import { quote } from '../../../../../domain/spec/go-text.ts';
import { buildTask } from '../../../actors/agent/builders.ts';

function taskWith(container: Partial<ContainerSpec>, more: Partial<TaskSpec> = {}): Task {
  const ContainerSpec = { Image: 'redis:8', ...container };
  return { ...buildTask('t1'), spec: { ContainerSpec, ForceUpdate: 0, ...more } };
}
const volume = (Options: Labels): Partial<ContainerSpec> => ({
  Mounts: [
    { Type: 'volume', Source: 'v', Target: '/v', VolumeOptions: { DriverConfig: { Options } } },
  ],
});
const dump = (script: string): Partial<ContainerSpec> => ({
  Labels: { 'natswarm.backup': 'dump' },
  Args: ['sh', '-c', script],
});
const start =
  'starting container failed: failed to create task for container: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: ';
const notFound = (program: string): string =>
  `${start}exec: ${quote(program)}: executable file not found in $PATH`;

test.each([
  'X',
  '1',
  'file',
  'redis',
  'swordfish',
  'correct horse battery staple',
  'a"b\\c\nd\te\0f',
  'back\\nslash',
  "it's: p@ss,w=rd!!",
  '!@#$%^&*',
  'пароль',
  'c2VjcmV0+/==',
])('the password %j in a mistyped entrypoint is redacted, and nothing else', (password) => {
  const typo = `redis-server --requirepass ${password}`;
  expect(taskErrorText(taskWith({ Command: [typo] }), notFound(typo))).toBe(
    notFound('redis-server [redacted entrypoint]'),
  );
});

test.each<[Partial<ContainerSpec>, string, string]>([
  [
    { Command: ['/bin/db -p file'] },
    'exec: "/bin/db -p file": stat /bin/db -p file: no such file or directory',
    'exec: "/bin/db [redacted entrypoint]": stat /bin/db [redacted entrypoint]: no such file or directory',
  ],
  [{ Args: ['--pass=hunter2'] }, notFound('--pass=hunter2'), notFound('[redacted command]')],
  [{ Args: ['KEY=hunter2 app'] }, notFound('KEY=hunter2 app'), notFound('[redacted command]')],
  [
    { Env: ['=hunter2'] },
    'invalid variable: =hunter2',
    'invalid variable: =[redacted environment]',
  ],
  [{ Env: ['aGk5=='] }, 'invalid variable: aGk5==', 'invalid variable: [redacted environment]'],
  [{ Env: ['A=ab\0cd'] }, 'null: "A=ab\\x00cd"', 'null: "A=[redacted environment.A]"'],
  [{ Env: ['A=hunter2hunter3'] }, 'at <hunter2hun...>', 'at <[redacted environment.A]...>'],
  [{ Env: ['A=ab1cdefg'] }, 'parsing "ab1"', 'parsing "[redacted environment.A]"'],
  [{ Env: ['A=hunter2'] }, 'bad flag -phunter2', 'bad flag [redacted environment.A]'],
  [{ Env: ['A=пароль'] }, encodeURI('GET /пароль'), 'GET%20/[redacted environment.A]'],
  [{ User: 'ann:ops' }, 'unable to find user ann: no', 'unable to find user [redacted user]: no'],
  [
    { Dir: '/bin/sh/qq' },
    'lstat /bin/busybox/qq: x',
    'lstat /bin/busybox/[redacted working_dir]: x',
  ],
  [{ CapabilityAdd: ['qq'] }, 'unknown: "CAP_QQ"', 'unknown: "CAP_[redacted cap_add]"'],
  [volume({ size: '1' }), "invalid size: '1'", "invalid size: '[redacted driver_opts.size]'"],
  [
    volume({ 'pass qq': '' }),
    'invalid option: "pass qq"',
    'invalid option: "[redacted driver_opts]"',
  ],
  [
    volume({ device: '//nas/share', o: 'password=new' }),
    'failed to mount local volume: mount //nas/share:/v, flags: 0x1, data: user=ann,pass=o: ld: no such device',
    'failed to mount local volume: mount //[redacted driver_opts.device]:/v, flags: 0x1, data: [redacted driver_opts.o]: no such device',
  ],
  [
    dump('cd /tmp; mysqldump -p swordfish | gzip'),
    "the dump command failed: mysqldump: Got error: 1049: Unknown database 'swordfish'",
    "the dump command failed: mysqldump: Got error: 1049: Unknown database '[redacted dump]'",
  ],
  [dump('echo swordfish >&2; false'), 'failed: swordfish', 'failed: [redacted dump]'],
])('a value of %j is replaced by the name of its field', (container, error, expected) => {
  const task = taskWith(container);
  expect(taskErrorText(task, new Error(error))).toBe(expected);
  expect(taskErrorText(task, expected)).toBe(expected);
});

test.each<[Partial<ContainerSpec>, string]>([
  [{ Command: ['nginx'], Args: ['-g', 'daemon off;'] }, notFound('nginx')],
  [{ Args: ['/opt/app/start.sh'], Env: ['HOME=/opt/app'] }, notFound('/opt/app/start.sh')],
  [{ Args: ['app', 'start', 'exec', 'create'], Env: ['A=file', 'B=container'] }, notFound('app')],
  [{ Args: ['sh', '-c', 'echo starting container; exit 1'] }, 'task: non-zero exit (1)'],
  [{ Env: ['NAME=redis', 'VERSION=8'] }, 'No such image: redis:8: pull access denied for redis'],
  [
    { Args: ['app', '--bind', '/srv/reports'], Mounts: [{ Type: 'bind', Source: '/srv/reports' }] },
    'invalid mount config for type "bind": bind source path does not exist: /srv/reports',
  ],
  [
    { ...volume({}), Args: ['restore', '--overwrite', 'volume'] },
    'volume v is missing on its node: run "natswarm volume restore v --overwrite"',
  ],
  [volume({ sise: '1g' }), 'create v: invalid option: "sise"'],
  [dump('cd /tmp && pg_dumpp shop'), 'the dump command failed: sh: pg_dumpp: not found'],
  [dump('test -e /x || echo "replica is lagging" >&2'), 'failed: replica is lagging'],
])('with %j, an error that quotes no value stays as it is', (container, error) => {
  expect(taskErrorText(taskWith(container), error)).toBe(error);
});

test('options of the log driver and of networks, and the variables of a plugin are redacted', () => {
  const task = taskWith(
    {},
    {
      LogDriver: { Name: 'splunk', Options: { 'splunk-token': 'aa11' } },
      Networks: [{ Target: 'n', DriverOpts: { key: 'bb22' } }],
      PluginSpec: { env: ['TOKEN=cc33'] },
    },
  );
  expect(taskErrorText(task, 'splunk: aa11, bb22, cc33')).toBe(
    'splunk: [redacted logging.options.splunk-token], [redacted networks.driver_opts.key], [redacted environment.TOKEN]',
  );
});

test('a label that a template has inserted is redacted', () => {
  const task = taskWith(volume({ size: '{{.Service.Labels.key}}' }));
  expect(taskErrorText({ ...task, serviceLabels: { key: 'hunter2' } }, "size: 'hunter2'")).toBe(
    "size: '[redacted deploy.labels.key]'",
  );
});

test('no value can remove the phrases that managers rely on', () => {
  const error = `${start}hunter2${outputMark}hunter3`;
  const check = { command: ['check', error], timeoutMs: 1 };
  const task = taskWith({ Labels: { [verifyLabel]: JSON.stringify({ copies: [], check }) } });
  const err = taskErrorText(task, error);
  expect(err).toBe(`starting container failed: [redacted check]${outputMark}[redacted check]`);
  expect(isStartFailure({ state: 'failed', at: 0, message: '', err })).toBe(true);
});

test('the error of a driver loses its options, but not the name of its object', () => {
  const options = { driver_opts: { token: 'hunter2', zone: 'shop' } };
  expect(driverErrorText(new Error('shop: bad token hunter2'), options, ['shop'])).toBe(
    'shop: bad token [redacted driver_opts.token]',
  );
});

test.each(['a ', 'a', '\\', '%C3', '!', '\n', 'echo a b; ', 'mount local volume: , data: '])(
  'a huge value of %j gives a bounded error in linear time',
  (piece) => {
    const value = `hunter2 ${piece.repeat(100_000 / piece.length)} hunter2`;
    const began = process.cpuUsage();
    const text = failureText(taskWith({ Args: ['sh', '-c', `x '${value}'`] }), `bad: ${value}`);
    expect(process.cpuUsage(began).user / 1_000).toBeLessThan(5_000);
    expect(text.includes('hunter')).toBe(false);
    expect(text.length).toBeLessThanOrEqual(limits.statusTextLengthMax);
  },
);
