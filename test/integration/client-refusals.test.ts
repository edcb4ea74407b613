// A program that has lost its access learns why. One whose managers are only away waits for them, and one that runs
// during a CA rotation renews its certificate.

import { cp, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { createMachine } from 'xstate';
import { Swarm } from '../../sdk/mod.ts';
import { connectPlain, letIn } from '../support/bus-clients.ts';
import { builtEntry } from '../support/daemon.ts';
import { run, until } from '../support/engine.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';

let manager: OneManager;
const open: Swarm[] = [];

beforeAll(async () => {
  manager = await startManager('refusals');
});
afterAll(async () => {
  await Promise.all(open.map((swarm) => swarm.close()));
  await manager?.stop();
});

/** A program with an event stream, a consumer and a standby actor. `ends` has what has become of each. */
async function startProgram(dir: string) {
  const warnings: string[] = [];
  const swarm = await Swarm.connect(dir, { onWarning: (text) => warnings.push(text) });
  open.push(swarm);
  const ends: unknown[] = [];
  const consumed: string[] = [];
  const note = (error: unknown): void => void ends.push(error);
  const read = async (): Promise<void> => {
    for await (const _ of swarm.events());
  };
  read().then(note, note);
  await new Promise((onRole) => {
    swarm.consume('all', { onRole }, ({ type }) => consumed.push(type)).then(note, note);
  });
  await swarm.run('idle', createMachine({}), { standby: true, onFailure: note });
  return { swarm, warnings, ends, consumed };
}

async function expectRefusal(
  dir: string,
  { swarm, ends }: Awaited<ReturnType<typeof startProgram>>,
  reason: string,
  remedy: string,
): Promise<void> {
  const refusal = { code: 'Unauthenticated', reason, message: expect.stringContaining(remedy) };
  await until(() => ends.length === 3, 60_000, 'the streams to end');
  expect(ends).toMatchObject([refusal, refusal, refusal]);
  await until(() => swarm.connection.state.status === 'refused', 30_000, 'the state');
  await expect(swarm.call('client.self', {})).rejects.toMatchObject(refusal);
  await expect(Swarm.connect(dir)).rejects.toMatchObject(refusal);
}

const newClient = (name: string): Promise<string> =>
  letIn(manager.daemon.socket, manager.dir, name, 'read');

test('an outage is observable and retried, and a new start names the addresses', async () => {
  const dir = await newClient('patient');
  const { swarm, warnings, ends, consumed } = await startProgram(dir);
  await manager.daemon.kill();
  await until(() => warnings.length > 0, 60_000, 'a warning');
  const outage = { code: 'Unavailable', message: expect.stringMatching(/:\d+: ECONNREFUSED/) };
  expect(swarm.connection.state).toMatchObject({ status: 'reconnecting', error: outage });
  await expect(Swarm.connect(dir)).rejects.toMatchObject(outage);
  await manager.daemon.start();
  await until(() => swarm.connection.state.status === 'connected', 30_000, 'the connection');
  await manager.daemon.mustDocker('network', 'create', '--driver', 'overlay', 'later');
  await until(() => consumed.includes('natswarm.network.created'), 30_000, 'an event');
  expect(ends).toEqual([]);
});

test('a removed client', async () => {
  const dir = await newClient('removed');
  const program = await startProgram(dir);
  await manager.daemon.natswarm({}, 'client', 'rm', 'removed');
  await expectRefusal(dir, program, 'client-removed', 'natswarm client create');
});

describe('after a CA rotation', () => {
  let own: string;
  let idle: string;
  let source: string;
  let mounted: string;
  let swarm: Swarm;
  let frozen: Awaited<ReturnType<typeof startProgram>>;
  let before: { cert: string; key: string };
  const file = (name: string): Promise<string> => readFile(join(own, name), 'utf8');

  beforeAll(async () => {
    source = await newClient('frozen');
    mounted = `${source}-mounted`;
    await cp(source, mounted, { recursive: true });
    // file modes do not stop root
    expect((await run(['mount', '--bind', '--read-only', source, mounted])).code).toBe(0);
    idle = await newClient('idle');
    own = await newClient('program');
    before = { cert: await file('cert.pem'), key: await file('key.pem') };
    swarm = await Swarm.connect(own);
    open.push(swarm);
    frozen = await startProgram(mounted);
    await manager.daemon.mustDocker('swarm', 'ca', '--rotate', '--quiet');
  });
  afterAll(async () => {
    await run(['umount', mounted]);
    await rm(mounted, { recursive: true });
  });

  test('a program goes on, and finds its way with what is in its folder', async () => {
    const root = await manager.daemon.mustDocker('swarm', 'ca');
    await swarm.request('client.self');
    await until(async () => (await file('ca.pem')).trim() === root.trim(), 30_000, 'the one root');
    expect(await file('cert.pem')).not.toBe(before.cert);
    expect(await file('key.pem')).toBe(before.key);
    for (const name of ['cert.pem', 'ca.pem', 'client.json'])
      expect((await stat(join(own, name))).mode & 0o777).toBe(0o600);
    const again = await Swarm.connect(own);
    expect(await again.request('client.self')).toMatchObject({ Name: 'program' });
    await again.close();
  });

  test('a client that has slept through it has to be renewed', async () => {
    await expect(connectPlain(idle, { reconnect: false })).rejects.toThrow();
    const checked = await run([process.execPath, builtEntry, 'client', 'check', idle]);
    expect(checked).toMatchObject({ code: 1, stdout: expect.stringContaining('client renew') });
    expect((await manager.daemon.natswarm({}, 'client', 'renew', idle)).code).toBe(0);
    await (await connectPlain(idle)).bus.close();
  });

  test('read-only credentials are refused, with their remedy', async () => {
    await expectRefusal(
      mounted,
      frozen,
      'certificate-rejected',
      `natswarm client renew ${mounted}`,
    );
    expect(frozen.warnings.join('\n')).toContain('EROFS');
    await manager.daemon.natswarm({}, 'client', 'renew', source);
    await until(() => frozen.swarm.connection.state.status === 'connected', 60_000, 'its return');
  });
});

test('nine programs with one credential are each warned, and the log names their client', async () => {
  const dir = await letIn(manager.daemon.socket, manager.dir, 'shared', 'read');
  const warnings = Array.from({ length: 9 }, (): string[] => []);
  const programs: Swarm[] = [];
  try {
    for (const own of warnings) {
      // a response of the managers can be sent to any inbox of a client, and must not pass for the notice
      if (programs.length === 7) await forgeNotice(dir);
      expect(warnings.flat()).toEqual([]);
      programs.push(await Swarm.connect(dir, { onWarning: (text) => own.push(text) }));
      if (programs.length < 9) await programs.at(-1)?.call('client.self', {});
    }
    await until(() => warnings.every((own) => own.length > 0), 30_000, 'a warning for each');
  } finally {
    await Promise.all(programs.map((swarm) => swarm.close()));
  }
  const warning = expect.stringMatching(/more than 8 connections .* "natswarm client create"/);
  expect(warnings).toEqual(Array(9).fill([warning]));
  const lines = manager.daemon.log().match(/^.*connections_refused.*$/gm);
  expect(lines?.[0]).toMatch(/"client":"shared".*natswarm client create/);
  expect(lines?.join()).not.toContain('node rm');
});

async function forgeNotice(dir: string): Promise<void> {
  const { id, bus } = await connectPlain(dir);
  const reply = `_INBOX_${id}.evicted`;
  const replies = bus.subscribe(reply);
  bus.publish(`natswarm.v1.client.${id}.client.self`, '{}', { reply });
  await until(() => replies.getReceived() > 0, 30_000, 'the response');
  await bus.close();
}
