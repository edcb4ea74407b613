import { expect, test } from '@jest/globals';
import {
  Accelerator,
  type AcceleratorOptions,
  accelerateElections,
  testedServers,
} from '../../../../bus/nats/accelerator.ts';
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

test('the second loss of a leader is handled as fast as the first', async () => {
  const clock = new VirtualClock();
  const scope = new AbortController();
  const pokedAt: number[] = [];
  const periodMs = 10_000;
  const losses = (): number => Math.floor(clock.now() / periodMs) + 1;
  const answerOf = (peer: string) => {
    const data = Buffer.alloc(17);
    data.writeBigUInt64LE(BigInt(10 * losses()));
    data.write(peer, 8);
    return { data };
  };
  const run = new Accelerator({
    clock,
    stalledForMs: () => (pokedAt.length < losses() ? clock.now() % periodMs : 0),
    group: () => 'log',
    system: {
      requestMany: async (subject: string) =>
        subject.startsWith('$SYS.') ? [] : ['aaaaaaaa', 'bbbbbbbb'].map(answerOf),
      isConnected: () => true,
      connection: () => ({ publish: () => pokedAt.push(clock.now() % periodMs) }),
    },
    report: () => undefined,
  } as unknown as AcceleratorOptions).run(scope.signal);
  await runUntil(clock, 2 * periodMs);
  scope.abort();
  await run;
  expect(pokedAt).toHaveLength(2);
  expect(Math.max(...pokedAt)).toBeLessThan(700);
});
