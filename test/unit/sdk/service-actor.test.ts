// Orders of responses that a real manager produces only by chance.

import { expect, test } from '@jest/globals';
import { createActor, waitFor } from 'xstate';
import { isLeaderless } from '../../../domain/common/fault-reasons.ts';
import { SwarmError } from '../../../sdk/errors.ts';
import type { ChangeEvent, EventOptions } from '../../../sdk/events.ts';
import { succeeded } from '../../../sdk/object-actors.ts';
import { serviceActor } from '../../../sdk/service-actor.ts';
import type { AnySwarm } from '../../../sdk/swarm.ts';

const settled = { Name: 'web', Reason: 'running', Running: 1, Desired: 1, Reasons: [] };
const updating = { ...settled, Reason: 'updating', Update: 'updating' };
const noLeader = new SwarmError('Unknown', 'no leader', 'no-leader');
const tick = (): Promise<void> => new Promise((resolve) => setTimeout(resolve));

/** The test ends each patch, and sends each event. */
function scripted() {
  const state = {
    status: settled as object | SwarmError,
    spec: { TaskTemplate: { ContainerSpec: { Image: 'web:1' } } } as object,
    patches: [] as ((error?: SwarmError) => void)[],
    push: (() => undefined) as (next: SwarmError | 'change' | 'end') => void,
    isListening: false,
  };
  const swarm = {
    askUntil: (operation: string) => {
      const status =
        operation === 'service.get' && !isLeaderless(state.status)
          ? { Spec: { Labels: {}, Mode: { Global: {} }, ...state.spec } }
          : state.status;
      return status instanceof SwarmError
        ? Promise.reject(status)
        : Promise.resolve({ result: status, index: 1 });
    },
    // no leader is ever elected
    withLeader: (read: () => Promise<unknown>) =>
      read().catch((error: unknown) =>
        isLeaderless(error) ? new Promise(() => undefined) : Promise.reject(error),
      ),
    async *events({ signal }: EventOptions): AsyncGenerator<ChangeEvent, void> {
      state.isListening = true;
      signal?.addEventListener('abort', () => state.push('end'));
      try {
        for (;;) {
          const next = await new Promise<Parameters<typeof state.push>[0]>(
            (resolve) => (state.push = resolve),
          );
          if (next === 'end') return;
          if (next !== 'change') throw next;
          yield {
            index: 2,
            type: 'natswarm.service.updated',
            data: { name: 'web' },
          } as unknown as ChangeEvent;
        }
      } finally {
        state.isListening = false;
      }
    },
    service: () => ({ rollback: () => Promise.resolve() }),
    call: () =>
      new Promise((resolve, reject) =>
        state.patches.push((error) => (error ? reject(error) : resolve({}))),
      ),
  };
  const actor = createActor(serviceActor, {
    input: { swarm: swarm as unknown as AnySwarm, name: 'web' },
  });
  return { state, actor };
}

async function patched(patch: object = {}) {
  const { state, actor } = scripted();
  await succeeded(actor.start());
  actor.send({ type: 'patch', patch });
  await tick();
  return { state, actor };
}

test('an event during a command does not report the earlier status', async () => {
  const { state, actor } = await patched();
  state.push('change');
  await new Promise((resolve) => setTimeout(resolve, 150));
  expect(actor.getSnapshot()).toMatchObject({
    value: 'converging',
    context: { outcome: 'pending' },
  });
  state.patches[0]?.();
  expect(await succeeded(actor)).toMatchObject({ reason: 'running' });
  actor.stop();
});

test('a second command does not hide the rollback of the first', async () => {
  const { state, actor } = await patched();
  state.status = updating;
  state.patches[0]?.();
  await waitFor(actor, ({ context }) => context.view?.reason === 'updating');
  state.status = { ...settled, Reason: 'rolling-back', Update: 'rollback_started' };
  actor.send({ type: 'patch', patch: {} });
  await tick();
  state.status = settled;
  state.patches[1]?.();
  await expect(succeeded(actor)).rejects.toMatchObject({ reason: 'rolled-back' });
  actor.stop();
});

test('a change that is overwritten before its response arrives is replaced', async () => {
  const { state, actor } = await patched({ TaskTemplate: { ContainerSpec: { Image: 'web:2' } } });
  state.spec = { TaskTemplate: { ContainerSpec: { Image: 'web:3' } } };
  state.patches[0]?.();
  await expect(succeeded(actor)).rejects.toMatchObject({ reason: 'replaced' });
  actor.stop();
});

test('a misspelled field is refused although the response does not list it', async () => {
  const { state, actor } = await patched({ TaskTemplate: { ContainerSpec: { Imgae: 'web:2' } } });
  state.patches[0]?.();
  await expect(succeeded(actor)).rejects.toThrow('TaskTemplate.ContainerSpec.Imgae');
  actor.stop();
});

test('a command without a response has an unknown outcome', async () => {
  const { state, actor } = await patched();
  state.patches[0]?.(new SwarmError('Unavailable', 'no answer'));
  await expect(succeeded(actor)).rejects.toMatchObject({ code: 'Unavailable' });
  expect(actor.getSnapshot().context.outcome).toBe('unknown');
  actor.stop();
});

test.each([
  ['lost-leadership', 'unknown'],
  ['no-answer', 'unknown'],
  ['no-leader', 'refused'],
])('after a command has failed with %s, the outcome is %s', async (reason, outcome) => {
  const { state, actor } = await patched();
  state.status = noLeader;
  state.patches[0]?.(new SwarmError('Unknown', 'no leader', reason));
  await expect(succeeded(actor)).rejects.toMatchObject({ reason });
  expect(actor.getSnapshot().context.outcome).toBe(outcome);
  actor.stop();
});

test('a rollback is refused if no leader can tell where it leads', async () => {
  const { state, actor } = scripted();
  await succeeded(actor.start());
  state.status = noLeader;
  actor.send({ type: 'rollback' });
  await tick();
  expect(actor.getSnapshot().context).toMatchObject({ outcome: 'refused', error: noLeader });
  actor.stop();
});

test('a removal by someone else is no success', async () => {
  const { state, actor } = await patched();
  state.status = new SwarmError('NotFound', 'no such service');
  state.patches[0]?.();
  await expect(succeeded(actor)).rejects.toMatchObject({ reason: 'removed' });
});

test('a closed connection ends the wait', async () => {
  const { state, actor } = scripted();
  state.status = updating;
  actor.start();
  await tick();
  state.push('end');
  await expect(succeeded(actor)).rejects.toMatchObject({ code: 'Unavailable' });
  actor.stop();
});

test.each(['stream', 'command'])('the actor fails if its %s is unauthenticated', async (part) => {
  const { state, actor } = await patched();
  const error = new SwarmError('Unauthenticated', 'this client was removed');
  const waiting = waitFor(actor, (snapshot) => snapshot.matches('converged'));
  if (part === 'stream') state.push(error);
  else state.patches[0]?.(error);
  await expect(waiting).rejects.toBe(error);
  await expect(succeeded(actor)).rejects.toBe(error);
  await tick();
  expect(state.isListening).toBe(false);
});
