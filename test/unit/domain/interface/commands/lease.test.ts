import { describe, expect, test } from '@jest/globals';
import type { ConsumerState, Lease } from '../../../../../domain/store/kinds/lease.ts';
import { planLeases } from '../../../../../domain/interface/clients/holders.ts';
import { stalledSince } from '../../../../../domain/interface/clients/stall.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { consumerProblems } from '../../../../../domain/monitoring/problems/consumers.ts';
import { faultOf } from '../../spec/helpers.ts';
import { now, World } from './helpers.ts';

/** A swarm with the clients c1 and c2, whose log ends at index 10. */
function swarm() {
  const world = new World();
  for (const id of ['c1', 'c2'])
    world.apply([
      { op: 'put', kind: 'client', object: { id, spec: { Name: id, Labels: {}, Allow: [] } } },
    ]);
  while (world.store.index < 10) world.apply([]);
  const send = (command: string, holder: string, fields: object = {}): unknown =>
    world.run(command, { client: 'c1', name: 'tickets', purpose: 'consumer', holder, ...fields });
  const lease = (): Lease | undefined => world.store.get('lease', 'c1/consumer/tickets');
  return {
    world,
    send,
    lease,
    state: () => lease()?.consumer as ConsumerState,
    hold: (holder: string, fields: object = {}) =>
      send('lease.hold', holder, { leaseMs: 3_000, ...fields }),
    expire: (silentMs: number) => {
      const plan = planLeases(world.store, now, () => silentMs);
      world.apply(plan.changes);
      return plan.wakeAt;
    },
  };
}

describe('a lease', () => {
  test('has one holder, and neither a renewal nor a standby changes the state', () => {
    const { hold, lease } = swarm();
    expect(hold('a')).toEqual({ holder: 'a' });
    const held = lease();
    expect([hold('a'), hold('b')]).toEqual([{ holder: 'a' }, { holder: 'a' }]);
    expect(lease()).toBe(held);
    expect(hold('b', { client: 'c2' })).toEqual({ holder: 'b' });
    expect(hold('b', { purpose: 'actor' })).toEqual({ holder: 'b' });
  });

  test('ends when its holder has been silent for its time, or releases it', () => {
    const { hold, send, lease, expire } = swarm();
    hold('a');
    expect([expire(2_999), lease()?.holder?.id]).toEqual([now + 1, 'a']);
    expect([expire(3_000), lease()?.holder]).toEqual([undefined, undefined]);
    hold('b');
    send('lease.release', 'a');
    expect(lease()?.holder?.id).toBe('b');
    send('lease.release', 'b');
    expect(lease()?.holder).toBeUndefined();
  });

  test('of an actor leaves nothing behind, and all go with their client', () => {
    const { world, hold, send, expire } = swarm();
    hold('a', { purpose: 'actor' });
    send('lease.release', 'a', { purpose: 'actor' });
    expect(world.store.count('lease')).toBe(0);
    for (const client of ['c1', 'c2']) hold('a', { client });
    world.run('client.remove', { id: 'c1' });
    expire(0);
    expect([...world.store.list('lease')].map(({ client }) => client)).toEqual(['c2']);
    expect(faultOf(() => hold('a'))).toContain('NotFound');
  });

  test('of an actor lets only its holder store the state', () => {
    const { world, hold, send, expire } = swarm();
    hold('a', { purpose: 'actor' });
    send('actor.keep', 'a', { state: '{"n":1}' });
    expire(3_000);
    hold('b', { purpose: 'actor' });
    expect(() => send('actor.keep', 'a', { state: '{"n":2}' })).toThrow(
      expect.objectContaining({ reason: 'not-holder' }),
    );
    expect(world.store.get('actor', 'c1/tickets')?.state).toBe('{"n":1}');
  });

  test('is refused beyond the limits of a client', () => {
    const { hold } = swarm();
    for (let n = 0; n < limits.consumersMax; n++) hold('a', { name: `n${n}` });
    expect(faultOf(() => hold('a'))).toContain(`limit of ${limits.consumersMax} consumers`);
    for (let n = limits.consumersMax; n < limits.leasesMax; n++)
      hold('a', { name: `n${n}`, purpose: 'actor' });
    expect(faultOf(() => hold('a', { purpose: 'actor' }))).toContain(
      `limit of ${limits.leasesMax}`,
    );
  });
});

describe('a consumer', () => {
  test('starts now or where it is told, and keeps its position for the next holder', () => {
    const fresh = swarm();
    fresh.hold('a');
    expect(fresh.state().position).toEqual({ after: 10 });
    const { hold, send, state, expire } = swarm();
    hold('a', { start: { after: 3 } });
    send('consumer.ack', 'a', { event: '1.5.2' });
    expire(3_000);
    hold('b', { start: { after: 3 }, filter: { stacks: ['shop'] } });
    expect(state()).toMatchObject({
      position: { after: 5, part: 2 },
      filter: { stacks: ['shop'] },
    });
  });

  test('cannot be removed while it has a holder', () => {
    const { hold, send, lease, expire } = swarm();
    hold('a');
    expect(faultOf(() => send('consumer.remove', ''))).toContain('in use by a');
    expire(3_000);
    send('consumer.remove', '');
    expect(lease()).toBeUndefined();
  });

  test('never moves back, nor beyond the end of the log', () => {
    const { hold, send, state } = swarm();
    expect(faultOf(() => hold('a', { start: { after: 11 } }))).toContain('InvalidArgument');
    hold('a', { start: { after: 3 } });
    for (const event of ['1.5.2', '1.5.1', '1.4.9']) send('consumer.ack', 'a', { event });
    for (const event of ['1.99.0', '5', '1.5.x', '1.-5.0'])
      expect(faultOf(() => send('consumer.ack', 'a', { event }))).toContain('InvalidArgument');
    expect(state().position).toEqual({ after: 5, part: 2 });
    send('consumer.ack', 'a', { event: '1.5.gap' });
    expect(state()).toMatchObject({ position: { after: 5 }, gapAt: now });
    expect(state().position.part).toBeUndefined();
  });

  test.each(['consumer.ack', 'consumer.fail'])(
    'refuses %s of a holder that was cut off',
    (verb) => {
      const { hold, send, state, expire } = swarm();
      hold('a', { start: { after: 3 } });
      expire(3_000);
      const late = () => send(verb, 'a', { event: '1.5.0', error: 'late' });
      expect(late).toThrow(expect.objectContaining({ reason: 'not-holder' }));
      hold('b');
      expect(late).toThrow(expect.objectContaining({ reason: 'not-holder' }));
      expect(state()).toEqual({ position: { after: 3 }, movedAt: now, filter: {} });
    },
  );

  test('counts the failures of an event, with a short and printable error, until it moves on', () => {
    const { hold, send, state } = swarm();
    hold('a', { start: { after: 3 } });
    send('consumer.fail', 'a', { event: '1.5.0', error: 'no' });
    send('consumer.fail', 'a', { event: '1.5.0', error: `\u001B[2J\n${'x'.repeat(9_000)}` });
    expect(state().failure).toEqual({
      event: '1.5.0',
      attempts: 2,
      error: expect.stringMatching(/^\P{Cc}{1,1100}$/u),
    });
    send('consumer.ack', 'a', { event: '1.5.0' });
    expect(state().failure).toBeUndefined();
  });

  test('skips a range without events only if its position and filter are still those that were searched', () => {
    const { hold, send, state } = swarm();
    hold('a', { start: { after: 3 }, filter: { stacks: ['shop'] } });
    const note = (after: number, filter: object): unknown =>
      send('consumer.note', '', { seen: { position: { after }, filter }, emptyUpTo: { after: 9 } });
    note(3, {});
    note(2, { stacks: ['shop'] });
    expect(state().position).toEqual({ after: 3 });
    note(3, { stacks: ['shop'] });
    expect(state().position).toEqual({ after: 9 });
  });
});

describe('a stall', () => {
  const late = now + limits.consumerStallMs;
  test.each([
    ['no event waits', now, undefined, undefined],
    ['the event is young', 0, now + 1, undefined],
    ['it works through old events', now + 1, 0, undefined],
    ['it has not moved since an old event', 0, now, now],
  ])('%s', (_, movedAt, waitingSince, since) => {
    const state = { movedAt, position: { after: 0 }, filter: {} };
    expect(stalledSince(state, waitingSince, late)).toBe(since);
  });

  test('is a problem that names its cause, without the output of the handler', () => {
    const { world, hold, send, state, expire } = swarm();
    const whys = () => consumerProblems(world.store).map(({ why }) => why);
    hold('a', { start: { after: 3 } });
    send('consumer.fail', 'a', { event: '1.5.0', error: 'password' });
    expect(whys()).toEqual([]);
    const seen = { position: state().position, filter: {} };
    send('consumer.note', '', { seen, stalledSince: now });
    expect(whys()).toEqual([
      'Its handler has failed 1 time on event 1.5.0. For details, run natswarm client inspect c1.',
    ]);
    expire(3_000);
    expect(whys()).toEqual([expect.stringContaining('natswarm client rm-consumer c1 tickets')]);
    hold('b');
    send('consumer.ack', 'b', { event: '1.5.0' });
    expect(whys()).toEqual([]);
  });
});
