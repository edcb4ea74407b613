import { expect, test } from '@jest/globals';
import {
  returnSocket,
  type ServiceMachine,
  takeSocket,
} from '../../../../workflows/socket/take-socket.ts';

const unitFile = '/etc/systemd/system/natswarm-docker.socket';

/** A machine in memory. Its engine is where docker.socket's drop-in says, while docker.service runs. */
class FakeMachine implements ServiceMachine {
  readonly files = new Map([['/etc/docker/daemon.json', '{"debug": true}']]);
  readonly active = new Set(['docker.socket', 'docker.service', 'natswarm.service']);
  readonly said: string[] = [];
  info: object = { LiveRestoreEnabled: true, ContainersRunning: 2 };
  isAgreed = true;
  /** The change of the machine that fails, counted from 1. */
  failsAt = 0;
  changes = 0;

  read(path: string): string {
    return this.files.get(path) ?? '';
  }
  write(path: string, text: string): void {
    this.#change(`write ${path}`);
    if (text === '') this.files.delete(path);
    else this.files.set(path, text);
  }
  async systemctl(verb: string, ...args: readonly string[]): Promise<string> {
    const units = args.filter((arg) => !arg.startsWith('--'));
    if (verb === 'cat') return 'ExecStart=/usr/bin/dockerd -H fd://\n';
    if (verb === 'show') return this.#property(args[1]?.split('=')[1], units[0] ?? '');
    this.#change(`systemctl ${verb} ${args.join(' ')}`);
    for (const unit of units)
      if (verb === 'stop' || verb === 'disable') this.active.delete(unit);
      else if (['start', 'restart', 'enable'].includes(verb)) this.active.add(unit);
    return '';
  }
  commandOf = (): string => '';
  validateEngine = (): Promise<void> => Promise.resolve();
  async get(socket: string, path: string): Promise<unknown> {
    if (socket !== this.engine && !this.active.has('natswarm-docker.socket'))
      throw new Error(`nothing answers at ${socket}`);
    if (path === '/info') return this.info;
    const Mounts = [{ Source: '/var/run/docker.sock' }];
    return [
      { Names: ['/proxy'], Mounts },
      { Names: ['/a.1'], Labels: { 'com.docker.swarm.service.name': 'a' }, Mounts },
      { Names: ['/other'] },
    ];
  }
  responds = async (socket: string): Promise<boolean> => socket === this.engine;
  confirm = async (): Promise<boolean> => this.isAgreed;
  printLine(line: string): void {
    this.said.push(line);
  }

  get engine(): string {
    if (!this.active.has('docker.service')) return '';
    const dropIn = this.read('/etc/systemd/system/docker.socket.d/zz-natswarm.conf');
    return /ListenStream=(\/.+)/.exec(dropIn)?.[1] ?? '/run/docker.sock';
  }
  #property(name = '', unit: string): string {
    if (name === 'Listen') return `${this.engine || '/run/docker.sock'} (Stream)\n`;
    if (name === 'ActiveState') return this.active.has(unit) ? 'active\n' : 'inactive\n';
    return name === 'LoadState' ? 'loaded\n' : '0\n';
  }
  #change(what: string): void {
    this.changes += 1;
    if (this.changes === this.failsAt) throw new Error(`${what} failed`);
  }
}

const take = (machine: FakeMachine, scope = new AbortController().signal): Promise<void> =>
  takeSocket(machine, scope);

test('takes the socket, and gives it back without a trace', async () => {
  const machine = new FakeMachine();
  const before = { files: new Map(machine.files), active: new Set(machine.active) };
  await take(machine);
  expect(machine.engine).toBe('/run/docker-engine.sock');
  expect(machine.read(unitFile)).toContain('ListenStream=/run/docker.sock');
  expect(JSON.parse(machine.read('/etc/natswarm/daemon.json'))).toEqual({
    engine: 'unix:///run/docker-engine.sock',
  });
  expect(machine.said.slice(-2)).toEqual([
    '  docker restart proxy',
    '  docker service update --force a',
  ]);
  await take(machine);
  expect(machine.said.at(-1)).toMatch('already');

  await returnSocket(machine);
  expect({ files: machine.files, active: machine.active }).toEqual(before);
});

test('a failure at any step leaves the engine where it was', async () => {
  const whole = new FakeMachine();
  await take(whole);
  for (let failsAt = 1; failsAt <= whole.changes; failsAt += 1) {
    const machine = new FakeMachine();
    const before = { files: new Map(machine.files), active: new Set(machine.active) };
    machine.failsAt = failsAt;
    await take(machine).catch(() => undefined);
    // starting the socket is tried again, as clients may start the service in between
    if (machine.active.has('natswarm-docker.socket')) continue;
    expect({ failsAt, files: machine.files, active: machine.active }).toEqual({
      failsAt,
      ...before,
    });
  }
});

test('an end in the middle is a failure, and an attempt that was cut off is cleaned up by the next one', async () => {
  const machine = new FakeMachine();
  await expect(take(machine, AbortSignal.abort(new Error('interrupted')))).rejects.toThrow(
    'moved back',
  );
  expect(machine.engine).toBe('/run/docker.sock');
  expect(machine.said).toContain('  docker restart proxy');
  machine.files.set(unitFile, 'half done');
  await take(machine);
  expect(machine.engine).toBe('/run/docker-engine.sock');
});

test('asks before containers stop, and refuses an engine in a swarm of its own', async () => {
  const machine = new FakeMachine();
  machine.isAgreed = false;
  machine.info = { LiveRestoreEnabled: false, ContainersRunning: 2 };
  await expect(take(machine)).rejects.toThrow('nothing has changed');
  machine.info = { Swarm: { LocalNodeState: 'active' } };
  await expect(take(machine)).rejects.toThrow('swarm leave');
  expect(machine.changes).toBe(0);
});

const daemonFile = '/etc/natswarm/daemon.json';

test.each([
  ['{"engine": "unix:///run/docker-engine.sock",}', '{"engine": "unix:///run/docker.sock",}'],
  ['{"engine": "unix:///run/docker-engine.sock", "typo": 1}', '{\n  "typo": 1\n}\n'],
  ['{"bus-port": "many"}', '{"bus-port": "many"}'],
  ['null', 'null'],
  ['[]', '[]'],
])('with the daemon configuration %s, the socket is returned but not taken', async (text, left) => {
  const machine = new FakeMachine();
  await take(machine);
  machine.files.set(daemonFile, text);
  await returnSocket(machine);
  expect(machine.engine).toBe('/run/docker.sock');
  expect(machine.read(daemonFile)).toBe(left);
  expect(machine.said).toContainEqual(expect.stringContaining(daemonFile));

  machine.changes = 0;
  await expect(take(machine)).rejects.toThrow(daemonFile);
  expect(machine.changes).toBe(0);
});
