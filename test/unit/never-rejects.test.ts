// What promises not to reject keeps to that when what it uses does.

import { expect, test } from '@jest/globals';
import { fromPromise } from 'xstate';
import { preVote } from '../../actors/manager/leadership/leadership.ts';
import { treesOf, treesOfClients } from '../../actors/manager/remote/trees.ts';
import { isOnLog, type OnLogPorts } from '../../actors/manager/replica/replica.ts';
import { NatsLogGroup } from '../../bus/nats/log-group.ts';
import { NatsLog, type NatsLogOptions } from '../../bus/nats/log.ts';
import {
  UnauthenticatedConnections,
  type UnauthenticatedOptions,
} from '../../bus/nats/unauthenticated.ts';
import { queryExternalCa } from '../../pki/external-ca.ts';
import { ActorChild } from '../../supervisors/child.ts';
import { Registry } from '../../supervisors/registry.ts';
import { runUntil } from '../../simulation/drive.ts';
import { VirtualClock } from '../../simulation/virtual-clock.ts';

const fail = (): never => {
  throw new Error('it fails');
};
const reject = (): Promise<never> => Promise.reject(new Error('it fails'));

test('the question whether a record is on the log', async () => {
  expect(await isOnLog({ read: reject } as unknown as OnLogPorts, 1, 'hash')).toBe('unknown');
});

test.each([
  ['rejects', reject],
  ['throws', fail],
])('the pre-vote and questions about actors, on a bus that %s', async (_, request) => {
  const body = { generation: 1, epoch: 2, nodeId: 'a' };
  expect(await preVote({ request }, ['a', 'b', 'c'], body)).toBe(false);
  const bus = { request, publish: fail };
  const reach = { bus, registry: new Registry(), clock: new VirtualClock() };
  expect(await treesOf(reach, ['n1'], Date.now)).toMatchObject([{ nodeId: 'n1', rows: [] }]);
  expect(await treesOfClients(reach, ['ci'])).toEqual([]);
});

test('an append to the log', async () => {
  const link = { connection: fail } as unknown as NatsLogOptions['link'];
  const log = new NatsLog({ link, onError: fail });
  expect(await log.append(0, new Uint8Array())).toEqual({ kind: 'unknown', cause: 'it fails' });
});

test.each(['', 'host:port', '127.0.0.1:99999'])('the question who listens at %j', async (route) => {
  const group = new NatsLogGroup({} as ConstructorParameters<typeof NatsLogGroup>[0]);
  expect(await group.isListening(route)).toBe(false);
});

test('the count of connections without a certificate', async () => {
  const clock = new VirtualClock();
  const scope = new AbortController();
  const options = { clock, system: { connection: fail, request: reject, requestMany: reject } };
  const run = new UnauthenticatedConnections(options as unknown as UnauthenticatedOptions).run(
    scope.signal,
  );
  await runUntil(clock, 60_000);
  scope.abort();
  await runUntil(clock, 61_000);
  expect(await run).toBeUndefined();
});

test('questions to external CAs whose client cannot be made', async () => {
  const question = { rootPem: '', urls: ['https://ca'] } as const;
  const ask = (more: object) =>
    queryExternalCa(
      fail,
      { ...question, ...more } as unknown as Parameters<typeof queryExternalCa>[1],
      Date.now,
    );
  expect(await ask({ kind: 'reachable' })).toBe('failed');
  expect(await ask({ kind: 'cross-sign', newRoot: { certPem: '', keyPem: '' } })).toBe('failed');
});

test('the end of an actor whose effects fail to end', async () => {
  const reports: string[] = [];
  const child = new ActorChild(
    {
      id: 'a',
      logic: fromPromise(() => new Promise(() => undefined)),
      input: (_scope, closing) => closing(reject()),
    },
    { clock: new VirtualClock(), report: (event) => reports.push(event) },
    () => undefined,
  );
  child.start();
  expect(await child.stop()).toBeUndefined();
  expect(reports).toEqual([]);
});
