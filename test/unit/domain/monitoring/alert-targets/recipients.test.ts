import { beforeEach, expect, test } from '@jest/globals';
import {
  attemptsMax,
  deferredMax,
  type Delivery,
} from '../../../../../domain/monitoring/alerts/delivery.ts';
import { subjectOf } from '../../../../../domain/monitoring/alerts/formats.ts';
import { AlertedSwarm } from '../../../../support/alerted-swarm.ts';

const secret = 'URL=smtp://relay\nFROM=swarm@example.org\nTO=a@example.org,b@example.org';
const deferral: Delivery = { refused: [{ id: 2, position: 2, code: 451 }] };
let swarm: AlertedSwarm;
let response: Delivery;
let sent: { readonly isRetry: boolean; readonly subject: string }[];

beforeEach(() => {
  [response, sent] = [deferral, []];
  swarm = new AlertedSwarm(secret, async (_, message) => {
    sent.push({ isRetry: message.recipients !== undefined, subject: subjectOf(message) });
    return response;
  });
});

async function alertAbout(job: string): Promise<string> {
  const id = swarm.failJob(job);
  await swarm.pass(2, () => sent.some(({ subject }) => subject.includes(job)));
  return id;
}

test('the attempts for a recipient are bounded, and the loss is shown until a test passes', async () => {
  await alertAbout('first');
  await swarm.pass(130);
  expect(sent).toHaveLength(attemptsMax);
  expect(swarm.target).not.toHaveProperty('deferred');
  expect(swarm.targetProblems).toMatchObject([
    { kind: 'alert-warning', why: expect.stringContaining('recipient 2 (451)') },
  ]);
  response = {};
  swarm.run('alert.test', { id: 'ops' });
  await swarm.pass(1);
  expect(swarm.targetProblems).toEqual([]);
});

test('a deferred recipient does not delay new alerts, and its backlog is bounded', async () => {
  for (let i = 0; i < deferredMax + 2; i++) await alertAbout(`job${i}x`);
  expect(sent.filter(({ isRetry }) => !isRetry)).toHaveLength(deferredMax + 2);
  expect(swarm.target.deferred).toHaveLength(deferredMax);
});

test('a retry that cannot connect is repeated for the same recipient', async () => {
  await alertAbout('first');
  response = { error: 'ECONNREFUSED' };
  await swarm.pass(1);
  expect(swarm.target.deferred).toMatchObject([{ recipients: [2], attempts: 3 }]);
  response = {};
  await swarm.pass(5);
  expect(sent.map(({ isRetry }) => isRetry)).toEqual([false, true, true, true]);
  expect(swarm.targetProblems).toEqual([]);
});

test('an alert is never retried after its resolution was sent', async () => {
  const id = await alertAbout('first');
  await swarm.pass(3);
  [response, sent] = [{}, []];
  swarm.apply([{ op: 'delete', kind: 'service', id }]);
  await swarm.pass(10);
  expect(sent).toEqual([{ isRetry: false, subject: expect.stringContaining('Closed') }]);
  expect(swarm.target).not.toHaveProperty('deferred');
});
