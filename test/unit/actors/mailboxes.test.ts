// An actor is reached by its address: in its own process through its mailbox, from elsewhere over the bus.

import { expect, test } from '@jest/globals';
import { fromCallback } from 'xstate';
import { ask, type Message, receive, tell } from '../../../actors/mailboxes.ts';
import { ActorChild } from '../../../supervisors/child.ts';
import { Registry } from '../../../supervisors/registry.ts';
import { MemoryHub } from '../../support/memory-bus.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';
import { settleOn } from '../../support/virtual-time.ts';

const tree = 'agent/n1/tree';

function build() {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const heard: unknown[] = [];
  /** Answers with what it was asked; 'silence' gets no answer. */
  const echo = fromCallback<Message>(({ receive: hear }) => {
    hear(({ body, reply }) => {
      heard.push(body);
      if (body !== 'silence') reply?.({ echo: body });
    });
  });
  const startProcess = () => {
    const reach = { clock, registry: new Registry(), bus: hub.connect() };
    const startActor = (id: string): ActorChild => {
      const part = { id, logic: echo, input: () => undefined };
      const actor = new ActorChild(part, { ...reach, report: () => undefined }, () => undefined);
      actor.start();
      return actor;
    };
    const question = (address: string, body: unknown, type = 'tree'): Promise<unknown> =>
      settleOn(clock, ask(reach, address, type, body, 1_000));
    return { ...reach, startActor, question };
  };
  return { clock, hub, heard, own: startProcess(), other: startProcess() };
}

test('an actor of this process is asked without the bus', async () => {
  const { own, hub } = build();
  own.startActor(tree);
  expect(await own.question(tree, 1)).toEqual({ echo: 1 });
  // no matter whether it can be reached from elsewhere
  own.startActor('renewal');
  expect(await own.question('renewal', 2, 'now')).toEqual({ echo: 2 });
  expect(hub.sent).toEqual([]);
});

test('one of another process is asked over the bus, whichever incarnation runs', async () => {
  const { own, other } = build();
  const close = receive(other, tree, 'tree');
  const first = other.startActor(tree);
  expect(await own.question(tree, 1)).toEqual({ echo: 1 });
  void first.stop();
  expect(await own.question(tree, 2)).toMatchObject({
    ok: false,
    error: { code: 'Unavailable', message: `${tree} is not running at the moment; try again` },
  });
  other.startActor(tree);
  expect(await own.question(tree, 3)).toEqual({ echo: 3 });
  close();
  await expect(own.question(tree, 4)).rejects.toMatchObject({ code: 'no-responder' });
});

test('who waits hears that there is no answer, and why', async () => {
  const { own, clock } = build();
  const hears = (address: string, type: string): string =>
    `${address} accepts no '${type}' from other processes`;
  await expect(own.question('agent/n1/tasks/t1', 1, 'stop')).rejects.toMatchObject({
    code: 'no-responder',
    message: hears('agent/n1/tasks/t1', 'stop'),
  });
  expect(() => tell(own, tree, 'restart', 1)).toThrow(hears(tree, 'restart'));
  own.startActor(tree);
  const began = clock.now();
  await expect(own.question(tree, 'silence')).rejects.toMatchObject({ code: 'timeout' });
  expect(clock.now() - began).toBe(1_000);
});

test('what needs no answer goes the same ways', async () => {
  const { own, other, heard, clock } = build();
  receive(other, tree, 'tree');
  other.startActor(tree);
  tell(own, tree, 'tree', 'over the bus');
  clock.advance(10);
  own.startActor(tree);
  tell(own, tree, 'tree', 'here');
  expect(heard).toEqual(['over the bus', 'here']);
});
