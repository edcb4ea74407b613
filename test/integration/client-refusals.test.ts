// A program that has lost its access learns why. One whose managers are only away waits for them.

import { cp, rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { createMachine } from 'xstate';
import { Swarm } from '../../sdk/mod.ts';
import { letIn } from '../support/bus-clients.ts';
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

test('read-only credentials during a CA rotation, and their remedy', async () => {
  const source = await newClient('frozen');
  const dir = `${source}-mounted`;
  await cp(source, dir, { recursive: true });
  // file modes do not stop root
  expect((await run(['mount', '--bind', '--read-only', source, dir])).code).toBe(0);
  try {
    const program = await startProgram(dir);
    await manager.daemon.mustDocker('swarm', 'ca', '--rotate', '--quiet');
    await expectRefusal(dir, program, 'certificate-rejected', `natswarm client renew ${dir}`);
    expect(program.warnings.join('\n')).toContain('EROFS');
    await manager.daemon.natswarm({}, 'client', 'renew', source);
    await until(() => program.swarm.connection.state.status === 'connected', 60_000, 'its return');
  } finally {
    await run(['umount', dir]);
    await rm(dir, { recursive: true });
  }
}, 240_000);
