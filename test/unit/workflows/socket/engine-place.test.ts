import { expect, test } from '@jest/globals';
import {
  type EngineUnits,
  engineConfigPath,
  moveEngine,
  restoredConfig,
} from '../../../../workflows/socket/engine-place.ts';

const place = '/run/docker-engine.sock';
const socketFile = '/etc/systemd/system/docker.socket.d/zz-natswarm.conf';
const serviceFile = '/etc/systemd/system/docker.service.d/zz-natswarm.conf';
const engine = (command: string, others: Partial<EngineUnits> = {}): EngineUnits => ({
  service: `[Service]\nExecStart=/usr/bin/dockerd -H fd://\n\n[Service]\nExecStart=\nExecStart=${command}\n`,
  listens: ['/run/docker.sock'],
  running: '',
  config: '',
  ...others,
});
/** Lines of the changed files without comments and headings, by their path. */
const moved = (units: EngineUnits): Record<string, readonly string[]> =>
  Object.fromEntries(
    moveEngine(units).map(({ path, text }) => [
      path,
      text.split('\n').filter((line) => /^[^#[]/.test(line)),
    ]),
  );
const elsewhere = { [socketFile]: ['ListenStream=', `ListenStream=${place}`] };

test('an engine that gets its socket from systemd gets another one, and keeps the others', () => {
  expect(moved(engine('/usr/bin/dockerd -H fd://'))).toEqual(elsewhere);
  const listens = ['/var/run/docker.sock', '127.0.0.1:2375'];
  expect(moved(engine('dockerd --host=fd:// --debug', { listens }))).toEqual({
    [socketFile]: [...(elsewhere[socketFile] ?? []), 'ListenStream=127.0.0.1:2375'],
  });
});

test.each([
  ['dockerd', `dockerd --host=unix://${place}`],
  ['dockerd -H unix:///var/run/docker.sock --debug', `dockerd --host=unix://${place} --debug`],
  ['dockerd -Hunix:///run/docker.sock', `dockerd --host=unix://${place}`],
  ['dockerd --host unix://', `dockerd --host=unix://${place}`],
  [
    'dockerd \\\n  --host=/run/docker.sock -H tcp://[::1]:2375',
    `dockerd --host=unix://${place} -H tcp://[::1]:2375`,
  ],
])('the command line %j is replaced', (command, expected) => {
  expect(moved(engine(command))).toEqual({
    ...elsewhere,
    [serviceFile]: ['ExecStart=', `ExecStart=${expected}`],
  });
  expect(moved(engine(command, { listens: [] }))).toHaveProperty([serviceFile]);
});

test('of a configuration file only the address changes, and changes back', () => {
  const config =
    '{ "debug":true,\n\t"hosts": ["unix:///var/run/docker.sock", "tcp://[::1]:2375"] }';
  const [, change] = moveEngine(engine('dockerd --config-file /etc/d.json', { config }));
  expect(change?.path).toBe('/etc/d.json');
  expect(change?.text).toBe(config.replace('docker.sock', 'docker-engine.sock'));
  expect(restoredConfig(change?.text ?? '')).toBe(config);
  expect(engineConfigPath('ExecStart=dockerd')).toBe('/etc/docker/daemon.json');
});

test.each([
  [engine('dockerd -H tcp://[::1]:2375'), '--engine'],
  [
    engine('dockerd -H fd:// $OPTS', { running: 'dockerd -H fd:// -H unix:///run/docker.sock' }),
    '/etc/default/docker',
  ],
  [engine('dockerd', { config: '{' }), '/etc/docker/daemon.json is not valid JSON'],
  [{ ...engine(''), service: '' }, 'no ExecStart'],
])('what cannot be decided is refused %#', (units, reason) => {
  expect(() => moveEngine(units)).toThrow(reason);
});
