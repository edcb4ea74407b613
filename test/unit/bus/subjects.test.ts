import { expect, test } from '@jest/globals';
import { subjects } from '../../../bus/subjects.ts';

const actors = [
  ['manager/leader/nodes/n1', 'hello', 'natswarm.v1.agent.n1.hello'],
  ['manager/leader/nodes/n1', 'status', 'natswarm.v1.agent.n1.status'],
  ['manager/leader/nodes/n1', 'beat', 'natswarm.v1.agent.n1.beat'],
  ['manager/leader/nodes/*', 'leave', 'natswarm.v1.agent.*.leave'],
  ['agent/n1/logs', 'logs', 'natswarm.v1.node.n1.logs'],
  ['agent/n1/tree', 'tree', 'natswarm.v1.node.n1.tree'],
  ['agent/n1/tunnels', 'tunnels', 'natswarm.v1.node.n1.tunnels'],
] as const;

test.each(actors)('the actor at %s hears "%s" at %s', (address, type, subject) => {
  expect(subjects.toActor(address, type)).toBe(subject);
  expect(subjects.actorOf(subject)).toBe(address);
});

test.each([
  ['manager/leader/nodes/n1', 'overdue'],
  ['manager/leader/nodes/n1', 'agent.n1.hello'],
  ['manager/leader/nodes/n1.hello.x', 'hello'],
  ['manager/leader/nodes/', 'hello'],
  ['manager/leader/nodes/>', 'hello'],
  ['manager/leader/services/s1', 'hello'],
  ['agent/n1/logs/x', 'logs'],
  ['agent/n1/tree', 'logs'],
  ['agent/n1/tasks/t1', 'assign'],
])('the actor at %s hears no "%s" from other processes', (address, type) => {
  expect(subjects.toActor(address, type)).toBeUndefined();
});

test.each([
  'natswarm.v1.agent.n1.overdue',
  'natswarm.v1.agent.n1.x.hello',
  'natswarm.v1.agent..hello',
  'natswarm.v1.node.n1.assign',
  'natswarm.v1.leader',
  '_INBOX_n1.a',
])('a message on %s is for no actor', (subject) => {
  expect(subjects.actorOf(subject)).toBeUndefined();
});

test.each([
  ['natswarm.v1.agent.n1.hello', '_INBOX_n1.a.b', true],
  ['natswarm.v1.agent.n1.hello', '_INBOX_n10.a', false],
  ['natswarm.v1.agent.n1.hello', '_INBOX_n2.a', false],
  ['natswarm.v1.agent.n1.hello', '_INBOX_n1', false],
  ['natswarm.v1.agent.n1.hello', 'natswarm.v1.agent.n2.leave', false],
  ['natswarm.v1.command.service.create', '_INBOX_m1.a', true],
  ['natswarm.v1.command.service.create', 'natswarm.v1.leader', false],
  ['natswarm.v1.manager.m1.beat', '$SYS.REQ.USER.AUTH', false],
])('an answer to %s at %s: %s', (subject, reply, allowed) => {
  expect(subjects.isAllowedReply(subject, reply)).toBe(allowed);
});

test('a question to an actor is put to the program that it is for', () => {
  const asked = subjects.actorRequest('by+stander', 'till', 'get');
  expect(subjects.forwardTarget(asked)).toEqual({
    subject: 'natswarm.v1.put.by+stander.till.get',
    client: 'by+stander',
  });
  expect(subjects.actorResponse('by.stander', 'r', '1')).toBe('natswarm.v1.answer.by+stander.r.1');
});

test.each([
  ['_INBOX_n1.a.b', 'n1'],
  ['_INBOX_n1', ''],
  ['_INBOX_.a', ''],
  ['_INBOX_*.a', ''],
  ['natswarm.v1.leader', ''],
])('the inbox %s is of "%s"', (reply, owner) => {
  expect(subjects.inboxOwner(reply)).toBe(owner);
});
