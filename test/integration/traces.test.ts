// Traces of commands: a manager and a worker send their spans to a collector.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Collector, type ReceivedSpan, treeOf } from '../support/collector.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Pair, startPair } from '../support/pair.ts';

let collector: Collector;
let pair: Pair;
beforeAll(async () => {
  collector = await Collector.start();
  pair = await startPair('traces');
  const soon = { OTEL_BSP_SCHEDULE_DELAY: '100' };
  pair.manager.env = { ...soon, NATSWARM_TRACE_ENDPOINT: collector.url };
  pair.worker.env = { ...soon, OTEL_EXPORTER_OTLP_ENDPOINT: collector.url };
  for (const daemon of [pair.manager, pair.worker]) {
    await daemon.stop();
    await daemon.start();
  }
  await pair.manager.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
  await pair.join();
  await pair.allReady(2);
});
afterAll(async () => {
  await pair.stop();
  collector.stop();
});

const received = (isSo: (span: ReceivedSpan) => boolean): Promise<void> =>
  until(() => collector.spans.some(isSo), 20_000, 'the span');

const wholeTrace = `POST /services/create
  service.create
    append
    plan
      append
      schedule
        assign
          run
            pull
            create
            start`;

test('docker service create is one trace, from the request to the running container on another node', async () => {
  const flags = ['--constraint', 'node.role==worker', '--no-resolve-image', '--detach'];
  await pair.manager.mustDocker('service', 'create', '--name', 'web', ...flags, SLEEP);
  const isRequest = ({ name }: ReceivedSpan): boolean => name === 'POST /services/create';
  await received(isRequest);
  const request = collector.spans.find(isRequest) as ReceivedSpan;
  const tree = (): string => treeOf(collector.traceOf(request));
  // the nodes send their parts by themselves
  await until(() => tree().length >= wholeTrace.length, 20_000, 'the trace').catch(() => undefined);
  expect(tree()).toBe(wholeTrace);
});

const traceId = '0af7651916cd43dd8448eb211c80319c';

/** Creates a service as a program whose own trace goes on. */
async function create(name: string, traceparent: string): Promise<number> {
  const spec = {
    Name: name,
    TaskTemplate: { ContainerSpec: { Image: SLEEP } },
    Mode: { Replicated: { Replicas: 0 } },
  };
  const path = '/v1.51/services/create';
  return (await pair.manager.api('POST', path, spec, { traceparent })).status;
}

test('the trace of a client goes on; a malformed header begins another', async () => {
  expect(await create('continued', `00-${traceId}-b7ad6b7169203331-01`)).toBe(201);
  await received((span) => span.traceId === traceId && span.parentSpanId === 'b7ad6b7169203331');
  const before = collector.spans.length;
  expect(await create('malformed', `00-${'0'.repeat(32)}-b7ad6b7169203331-01`)).toBe(201);
  // the client's trace is not sampled
  expect(await create('silent', `00-${traceId}-b7ad6b7169203332-00`)).toBe(201);
  expect(await create('last', '')).toBe(201);
  const requests = (): readonly ReceivedSpan[] =>
    collector.spans.slice(before).filter(({ name }) => name === 'POST /services/create');
  await until(() => requests().length >= 2, 20_000, 'two requests');
  expect(requests().map(({ parentSpanId }) => parentSpanId)).toEqual([undefined, undefined]);
});

test('commands work on while the collector is away', async () => {
  collector.stop();
  const began = performance.now();
  expect(await create('alone', '')).toBe(201);
  expect(performance.now() - began).toBeLessThan(5_000);
});
