// Answers go to inboxes only. The server lets who may answer write wherever a question wants its answer: so programs, which anybody with
// the right `actors` may ask, have no such right, and managers put the questions.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import type { NatsConnection } from 'nats';
import { connectPlain, letIn } from '../support/bus-clients.ts';
import { until } from '../support/engine.ts';
import { Probe } from '../support/intruder.ts';
import { type OneManager, startManager } from '../support/one-manager.ts';
import { nodeIdOf } from '../support/swarm-hosts.ts';

interface Program {
  readonly id: string;
  readonly bus: NatsConnection;
}

let manager: OneManager;
let node = '';
let mallory: Program;
let bystander: Program;
let probe: Probe;

const enter = async (name: string, ...rights: string[]): Promise<Program> =>
  connectPlain(await letIn(manager.daemon.socket, manager.dir, name, ...rights));

beforeAll(async () => {
  manager = await startManager('client-answers');
  node = await nodeIdOf(manager.daemon);
  mallory = await enter('mallory', 'actors');
  bystander = await enter('by.stander', 'admin');
  probe = new Probe(mallory.bus);
});
afterAll(async () => {
  await Promise.all([mallory?.bus.close(), bystander?.bus.close()]);
  await manager?.stop();
});

const named = (subject: string): string =>
  subject.replace('NODE', node).replace('OWN', mallory.id).replace('OTHER', bystander.id);

const spec = { Name: 'stolen', TaskTemplate: { ContainerSpec: { Image: 'none' } } };

describe('a program that has the right "actors" alone', () => {
  test.each([
    'natswarm.v1.command.service.create',
    'natswarm.v1.command.client.create',
    'natswarm.v1.client.OTHER.service.create',
    'natswarm.v1.agent.NODE.leave',
    'natswarm.v1.node.NODE.tunnels',
    'natswarm.v1.manager.NODE.command',
    'natswarm.v1.event.service.-.x.created',
    'natswarm.v1.leader',
    'natswarm.v1.put.by+stander.x.send',
    'natswarm.v1.answer.by+stander.x.1',
    'natswarm.v1.actor.by+stander.tree',
    'natswarm.v1.ask.by+stander.tree',
    '_INBOX_NODE.x.y',
    '_INBOX_OTHER.x.y',
  ])('may not answer at %s, whoever asks', async (text) => {
    const subject = named(text);
    const heard: string[] = [];
    const ear = mallory.bus.subscribe('natswarm.v1.actor.mallory.*.get', {
      callback: (_, message) => void heard.push(message.reply ?? ''),
    });
    for (const by of [mallory, bystander])
      for (const way of ['actor', 'ask', 'put'])
        by.bus.publish(`natswarm.v1.${way}.mallory.x.get`, '', { reply: subject });
    await mallory.bus.flush();
    await bystander.bus.flush();
    // one that may be answered comes behind those
    mallory.bus.publish('natswarm.v1.actor.mallory.x.get', '', {
      reply: `_INBOX_${mallory.id}.a.b`,
    });
    await until(() => heard.length > 0, 10_000, 'a question');
    const body = JSON.stringify({ spec });
    expect(await probe.publish(subject, body)).toBe('refused');
    expect(heard.filter((reply) => !reply.startsWith('natswarm.v1.answer.mallory.'))).toEqual([]);
    ear.unsubscribe();
  });

  test('has made nothing by it', async () => {
    expect(await manager.daemon.mustDocker('service', 'ls', '-q')).toBe('');
  });
});

test('what programs answer reaches who has asked by its inbox, and no node', async () => {
  const owner = await enter('owner', 'read');
  owner.bus.subscribe('natswarm.v1.actor.owner.*.get', {
    callback: (_, message) => void message.respond(JSON.stringify({ ok: true, result: 'here' })),
  });
  await owner.bus.flush();
  const answer = await mallory.bus.request('natswarm.v1.actor.owner.x.get', '');
  expect(answer.json()).toEqual({ ok: true, result: 'here' });
  const nobody = await mallory.bus.request('natswarm.v1.actor.nobody.x.get', '');
  expect(nobody.json()).toMatchObject({ ok: false, error: { code: 'Unavailable' } });
  await owner.bus.close();
});

test('the list of services that managers answer with comes to inboxes of clients only', async () => {
  const answers = mallory.bus.subscribe(`_INBOX_${mallory.id}.list`, { max: 1 });
  for (const reply of [`_INBOX_${node}.x`, 'natswarm.v1.leader', `_INBOX_${mallory.id}.list`])
    mallory.bus.publish('$SRV.PING', '', { reply });
  for await (const message of answers) expect(message.json()).toMatchObject({ name: 'natswarm' });
  const refused = () => manager.daemon.log().split('reply subject not allowed:').length - 1;
  await until(() => refused() >= 2, 10_000, 'the log to tell of it');
});
