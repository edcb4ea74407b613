import { setMaxListeners } from 'node:events';
import { expect, test } from '@jest/globals';
import {
  Accelerator,
  type AcceleratorOptions,
  accelerateElections,
  testedServers,
} from '../../../../bus/nats/accelerator.ts';
import { aborted, pause } from '../../../../lib/clock.ts';
import { runUntil } from '../../../../simulation/drive.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';

test('whatever fails on the way, elections are watched on until the scope ends', async () => {
  const clock = new VirtualClock();
  const scope = new AbortController();
  const reports: object[] = [];
  let looks = 0;
  const run = new Accelerator({
    clock,
    stalledForMs: () => 60_000,
    group: () => {
      looks += 1;
      throw new Error('the connection is closed');
    },
    report: (_event: string, fields: object) => reports.push(fields),
  } as unknown as AcceleratorOptions).run(scope.signal);
  await runUntil(clock, 1_000);
  expect(looks).toBeGreaterThan(10);
  scope.abort();
  await runUntil(clock, 2_000);
  await run;
});

test('the log is not polled while it gets no request', async () => {
  const clock = new VirtualClock();
  const scope = new AbortController();
  let polls = 0;
  const run = new Accelerator({
    clock,
    stalledForMs: () => (polls++, 0),
    nextRequest: (own: AbortSignal) => pause(clock, 60_000, own),
  } as unknown as AcceleratorOptions).run(scope.signal);
  await runUntil(clock, 59_000);
  expect(polls).toBe(1);
  scope.abort();
  await runUntil(clock, 61_000);
  await run;
});

test('a manager that sends the log no request still notices a new version of nats-server', async () => {
  const clock = new VirtualClock();
  const scope = new AbortController();
  const reports: string[] = [];
  const server = () => ({ name: 'a', ver: clock.now() < 10_000 ? testedServers[0] : '9.0.0' });
  accelerateElections(
    {
      clock,
      stalledForMs: () => 0,
      nextRequest: aborted,
      system: { requestMany: async () => [{ json: () => ({ server: server() }) }] },
      report: (event: string) => reports.push(event),
    } as unknown as AcceleratorOptions,
    scope.signal,
  );
  await runUntil(clock, 35_000);
  scope.abort();
  expect(reports).toEqual(['elections_not_accelerated']);
});

/** Subjects of all requests during a stall that begins after a second, and what is reported; one server for each version. */
async function stallWith(versions: readonly string[]) {
  const clock = new VirtualClock();
  const scope = new AbortController();
  const requests = new Set<string>();
  const reports: string[] = [];
  const servers = versions.map((ver, n) => ({ json: () => ({ server: { name: `${n}`, ver } }) }));
  accelerateElections(
    {
      clock,
      stalledForMs: () => Math.max(0, clock.now() - 1_000),
      nextRequest: () => pause(clock, 1_000 - clock.now(), scope.signal),
      system: {
        requestMany: async (subject: string) => {
          requests.add(subject);
          return subject.startsWith('$SYS.') ? servers : [];
        },
      },
      report: (event: string, fields: object) => reports.push(JSON.stringify([event, fields])),
    } as unknown as AcceleratorOptions,
    scope.signal,
  );
  await runUntil(clock, 5_000);
  scope.abort();
  await runUntil(clock, 10_000);
  return { asksForVotes: requests.has('$NRG.V._meta_'), reports: reports.join('\n') };
}

test('raft messages are sent to tested versions of nats-server only, and the log says so', async () => {
  const [tested = ''] = testedServers;
  expect(await stallWith([tested, tested])).toMatchObject({ asksForVotes: true });
  const mixed = await stallWith([tested, '99.1.0']);
  expect(mixed.asksForVotes).toBe(false);
  expect(mixed.reports).toMatch(/elections_not_accelerated.*nats-server 99\.1\.0/);
  expect(await stallWith([])).toMatchObject({ asksForVotes: false });
});

/** How long a server takes to respond, ms. Its disk delays the log's group and its report, but not the idle `_meta_` group. */
interface Server {
  readonly logMs: number;
  readonly metaMs: number;
}
const fast: Server = { logMs: 1, metaMs: 1 };

interface Scenario {
  /** The live servers, none of which reports that it leads. */
  readonly servers: (pokes: number) => readonly Server[];
  readonly stalledForMs?: (now: number, pokes: number) => number;
  readonly commitMs?: number;
}

/** The times of all pokes; by default, of a stall that never ends. */
async function pokesUntil(end: number, scenario: Scenario): Promise<readonly number[]> {
  const { servers, stalledForMs = (now) => now, commitMs = 5 } = scenario;
  const clock = new VirtualClock();
  const scope = new AbortController();
  setMaxListeners(0, scope.signal);
  const pokedAt: number[] = [];
  const responseOf = (n: number): object => {
    const data = Buffer.alloc(17);
    data.writeBigUInt64LE(BigInt(10 * pokedAt.length + 1));
    data.write(`${n}`.repeat(8), 8);
    const account_details = [{ stream_detail: [{ name: 'log', stream_raft_group: 'log' }] }];
    return { data, json: () => ({ server: { name: `${n}` }, data: { account_details } }) };
  };
  const requestMany = async (
    subject: string,
    _data: unknown,
    _max: number,
    timeoutMs: number,
    onResponse?: (all: readonly object[]) => boolean,
  ): Promise<readonly object[]> => {
    const responses: object[] = [];
    const arrivals = servers(pokedAt.length).map(async ({ logMs, metaMs }, n) => {
      const ms = subject.endsWith('_meta_') ? metaMs : logMs;
      if (ms > timeoutMs) return;
      await pause(clock, ms, scope.signal);
      responses.push(responseOf(n));
      onResponse?.(responses);
    });
    await Promise.all([...arrivals, pause(clock, timeoutMs, scope.signal)]);
    return responses;
  };
  const run = new Accelerator({
    clock,
    stalledForMs: () => stalledForMs(clock.now(), pokedAt.length),
    nextRequest: () => Promise.resolve(),
    commitMs: () => commitMs,
    group: () => 'log',
    system: {
      requestMany,
      isConnected: () => true,
      connection: () => ({ publish: () => pokedAt.push(clock.now()) }),
    },
    report: () => undefined,
  } as unknown as AcceleratorOptions).run(scope.signal);
  await runUntil(clock, end);
  const pokes = [...pokedAt];
  scope.abort();
  await run;
  return pokes;
}

const survivors = (): readonly Server[] => [fast, fast];

test('later losses of a leader are handled as fast as the first', async () => {
  const periodMs = 10_000;
  const pokedAt = await pokesUntil(6 * periodMs, {
    servers: survivors,
    stalledForMs: (now, pokes) => (pokes <= now / periodMs ? now % periodMs : 0),
  });
  expect(pokedAt).toHaveLength(6);
  expect(Math.max(...pokedAt.map((at) => at % periodMs))).toBeLessThan(700);
});

test.each([
  ['one long stall', (now: number): number => now],
  ['a new stall every second', (now: number): number => now % 1_000],
])(
  'after three attempts in %s, the servers have time for their own election',
  async (_, stalledForMs) => {
    const [, , third = 0, ...later] = await pokesUntil(120_000, {
      servers: survivors,
      stalledForMs,
    });
    expect(third).toBeLessThan(3_000);
    expect(later).toHaveLength(2);
    expect(later[0]).toBeGreaterThanOrEqual(third + 15_000);
  },
);

test('no election is forced if commits were slow before the stall', async () => {
  expect(await pokesUntil(30_000, { servers: survivors, commitMs: 200 })).toEqual([]);
});

test('servers that are slow to store the new term get no second one', async () => {
  const servers = (pokes: number): readonly Server[] => [
    fast,
    fast,
    pokes === 0 ? fast : { logMs: 200, metaMs: 200 },
  ];
  expect(await pokesUntil(30_000, { servers })).toHaveLength(1);
});

test.each([300, 500, 900])(
  'a leader that waits %d ms for its disk is not deposed',
  async (logMs) => {
    expect(await pokesUntil(30_000, { servers: () => [fast, fast, { ...fast, logMs }] })).toEqual(
      [],
    );
  },
);

test('a leader whose disk has stalled is still replaced early', async () => {
  const servers = (): readonly Server[] => [
    fast,
    fast,
    { ...fast, logMs: Number.POSITIVE_INFINITY },
  ];
  expect(await pokesUntil(1_800, { servers })).toHaveLength(1);
});
