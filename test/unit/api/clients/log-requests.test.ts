// Pages of one log from three managers, which read it from the node's agent over an in-memory bus.

import { expect, test } from '@jest/globals';
import { feedHandlerLogic } from '../../../../actors/agent/feed-handler.ts';
import { logHandler } from '../../../../actors/agent/log-handler.ts';
import { receive } from '../../../../actors/mailboxes.ts';
import { type LogReading, TaskLogs } from '../../../../actors/manager/remote/task-logs.ts';
import { forwardTimeoutMs, LogRequests } from '../../../../api/clients/log-requests.ts';
import type { ClientFrontOptions } from '../../../../api/clients/ports.ts';
import type { BusMessage } from '../../../../bus/ports.ts';
import { subjects } from '../../../../bus/subjects.ts';
import type { Node, Task } from '../../../../domain/model/objects.ts';
import type { ResponseOf } from '../../../../domain/interface/operations/mod.ts';
import { Store } from '../../../../domain/store/store.ts';
import { JobLog } from '../../../../sdk/job-log.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { ActorChild } from '../../../../supervisors/child.ts';
import { Registry } from '../../../../supervisors/registry.ts';
import { aNode, aService, aTask, nodeId, serviceId, taskId } from '../../../support/api.ts';
import { MemoryHub } from '../../../support/memory-bus.ts';
import { settle } from '../../../support/settle.ts';
import { LogEngine } from '../../actors/agent/log-engine.ts';

type Page = ResponseOf<'service.logs'>;

const numbers = Array.from({ length: 300 }, (_, n) => n);
const wholeLog = { numbers, logsComplete: true };
const managerIds = ['m0', 'm1', 'm2'];
const unreachable = { ...aNode().manager, reachability: 'unreachable' };
const finished = { ...aTask().status, state: 'complete', container: { exitCode: 0 } };
const store = Store.load(1, {
  cluster: [],
  service: [aService()],
  node: [
    ...[nodeId, ...managerIds].map((id) => aNode({ id })),
    { ...aNode(), id: 'lost', manager: unreachable } as Node,
  ],
  task: [{ ...aTask(), status: finished } as Task],
});

class Cluster {
  readonly clock = new VirtualClock();
  readonly hub = new MemoryHub(this.clock);
  readonly bus = this.hub.connect();
  readonly engine = new LogEngine();
  readonly unsubscribe = new Map<string, () => void>();
  /** The pages that managers have published directly, by their subject. */
  readonly sent = new Map<string, Page>();
  inbox: string | undefined;
  readonly #managers = managerIds.map((id) => this.#startManager(id));
  #stopAgent: (() => void) | undefined;
  #streams = 0;

  constructor() {
    for (const n of numbers) this.engine.write(taskId, n / 10, String(n).padEnd(10_000));
    this.restartAgent();
  }

  restartAgent(): void {
    this.#stopAgent?.();
    const { clock, engine: executor } = this;
    const end = new AbortController();
    const log = (): void => undefined;
    const handler = logHandler({
      nodeId,
      executor,
      clock,
      wallNow: () => 0,
      log,
      scope: end.signal,
    });
    const registry = new Registry();
    const part = { id: 'logs', logic: feedHandlerLogic, input: () => handler };
    new ActorChild(part, { clock, registry, address: `agent/${nodeId}`, report: log }, log).start();
    const close = receive({ registry, bus: this.hub.connect() }, `agent/${nodeId}/logs`, 'logs');
    this.#stopAgent = () => {
      close();
      end.abort();
    };
  }

  #startManager(id: string): LogRequests {
    const { clock } = this;
    const bus = this.hub.connect();
    const view = (): Store => store;
    const newId = (): string => `stream${++this.#streams}`;
    const logs = new TaskLogs({
      bus,
      registry: new Registry(),
      clock,
      view,
      random: () => 0.5,
      newId,
    });
    const api = {
      swarm: { taskLogs: (reading: LogReading) => logs.read(reading) },
      readers: { logTasks: 0 },
      logTurns: { next: () => Promise.resolve() },
      closing: new AbortController().signal,
    };
    const publish = (subject: string, { result }: { result: Page }) =>
      this.sent.set(subject, result);
    const options = { bus, publish, clock, api, nodeId: id, manager: { view } };
    const requests = new LogRequests(options as unknown as ClientFrontOptions);
    const answer = (message: BusMessage): void => void requests.handleForwarded(message);
    this.unsubscribe.set(id, bus.subscribe(subjects.manager(id, 'logs'), answer));
    return requests;
  }

  /** Advances the clock until the promise settles. */
  async run<T>(promise: Promise<T>): Promise<T> {
    const settled = Promise.allSettled([promise]).then(() => true);
    while (!(await Promise.race([settled, settle().then(() => false)]))) this.clock.advance(5);
    return promise;
  }

  /** Reads the log as `runJob` does, from each manager in turn. */
  async read(afterFirstPage?: (marks: Record<string, unknown>) => void): Promise<typeof wholeLog> {
    let count = 0;
    const log = new JobLog(async (from) => {
      const manager = this.#managers[count++ % managerIds.length] as LogRequests;
      const answer = await this.run(manager.handle({ id: serviceId, ...from }, this.inbox));
      const page = answer === 'sent' ? this.sent.get(this.inbox ?? '')! : answer;
      if (count === 1) afterFirstPage?.(page.marks ?? {});
      return page;
    });
    const { logs, logsComplete } = await log.finish(true, new AbortController().signal);
    return { numbers: logs.map(({ text }) => Number(text)), logsComplete };
  }
}

test.each([
  ['_INBOX_client.1', ['_INBOX_client.1']],
  ['natswarm.v1.command.service.remove', []],
])(
  'with the reply subject %s, the manager with the open log responds at %j',
  async (inbox, used) => {
    const cluster = Object.assign(new Cluster(), { inbox });
    expect([await cluster.read(), [...cluster.sent.keys()]]).toEqual([wholeLog, used]);
  },
);

test('a log is not reopened when its pages are requested from different managers', async () => {
  const cluster = new Cluster();
  expect(await cluster.read()).toEqual(wholeLog);
  // One read is for the pages, and one checks for earlier lines.
  expect(cluster.engine.asked).toHaveLength(2);
});

test.each([
  ['has stopped', undefined],
  ['is silent', () => undefined],
  ['responds with an error', ({ reply }: BusMessage) => reply?.({ ok: false })],
])('another manager takes over if the one with the cursor %s', async (_, handler) => {
  const cluster = new Cluster();
  cluster.unsubscribe.get('m0')?.();
  if (handler) cluster.bus.subscribe(subjects.manager('m0', 'logs'), handler);
  const start = cluster.clock.now();
  expect(await cluster.read()).toEqual(wholeLog);
  expect(cluster.engine.asked).toHaveLength(3);
  expect(cluster.clock.now() - start).toBeLessThan(2 * forwardTimeoutMs);
});

test.each(['lost', 'unknown', '*', 'm0.command x', 7, null, {}])(
  'no request is forwarded to the manager %j',
  async (manager) => {
    const cluster = new Cluster();
    const used = new Set<string>();
    cluster.bus.subscribe('natswarm.v1.manager.>', ({ subject }) => used.add(subject));
    expect(await cluster.read((marks) => (marks['manager'] = manager))).toEqual(wholeLog);
    expect([...used]).toEqual([subjects.manager('m1', 'logs')]);
  },
);

test.each([
  null,
  'text',
  {},
  { request: { id: 7 } },
  { request: { id: serviceId, since: 'now' } },
  { request: { id: serviceId, since: '3600' } },
])('the invalid forwarded request %j gets no page', async (body) => {
  const cluster = new Cluster();
  const response = cluster.bus.request(subjects.manager('m0', 'logs'), body, forwardTimeoutMs);
  expect(await cluster.run(response)).toBeNull();
});

test('a log is complete although its node restarts between pages', async () => {
  const cluster = new Cluster();
  expect(await cluster.read(() => cluster.restartAgent())).toEqual(wholeLog);
});

test('a log is incomplete if it is rotated while its node restarts', async () => {
  const cluster = new Cluster();
  const result = await cluster.read(() => {
    cluster.engine.entries.get(taskId)?.splice(0, 200);
    cluster.restartAgent();
  });
  expect(result.numbers).not.toContain(199);
  expect(result.numbers.slice(-100)).toEqual(numbers.slice(200));
  expect(result.logsComplete).toBe(false);
});
