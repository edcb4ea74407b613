import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import {
  Accelerator,
  findServers,
  raftGroupOf,
  testedServers,
} from '../../bus/nats/accelerator.ts';
import { queryServers, leads, metaGroup } from '../../bus/nats/jsz.ts';
import type { NatsLink } from '../../bus/nats/link.ts';
import { NatsLogGroup } from '../../bus/nats/log-group.ts';
import {
  type ClusterHealth,
  clusterHealth,
  peerIdOf,
  removeServer,
  stepDownStream,
  unsettledReason,
} from '../../bus/nats/membership.ts';
import { decodeVoteResponse, encodeVoteRequest } from '../../bus/nats/raft-probe.ts';
import { type AppendOutcome, BusError } from '../../bus/ports.ts';
import { publicKeyPin } from '../../pki/mod.ts';
import { systemClock } from '../../lib/clock.ts';
import { commit } from '../contract/log.ts';
import { until } from '../support/engine.ts';
import { type Member, TestCluster } from '../support/nats-cluster.ts';

const pause = (ms: number): Promise<void> => sleep(ms);
const timesSaid = ({ lines }: Member, text: string): number =>
  lines.filter((line) => line.includes(text)).length;
const reloads = (member: Member): number => timesSaid(member, 'Reloaded server configuration');
const refusals = (member: Member): number => timesSaid(member, 'certificate not pinned');

/** Writes one record after the other until stopped. */
class Writer {
  readonly #member: Member;
  readonly #running: Promise<void>;
  last: number;
  /** Longest time between two acknowledgements since it was last set to 0, ms. */
  gapMs = 0;
  #ackedAt = performance.now();
  #isDone = false;

  constructor(member: Member, last: number) {
    this.#member = member;
    this.last = last;
    this.#running = this.#run();
  }

  stalledForMs(): number {
    return performance.now() - this.#ackedAt;
  }

  async stop(): Promise<void> {
    this.#isDone = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isDone) {
      const text = Buffer.from(`record ${this.last + 1}`);
      expect(await commit(this.#member.stateLog, pause, this.last, text)).toBe('mine');
      this.last += 1;
      this.gapMs = Math.max(this.gapMs, this.stalledForMs());
      this.#ackedAt = performance.now();
      await sleep(2);
    }
  }
}

const untilServers = (system: NatsLink, count: number): Promise<void> =>
  until(
    async () => (await queryServers(system, 2, 500)).length === count,
    5_000,
    `${count} to answer`,
  );

async function healthOf({ log, system }: Member, servers: number): Promise<ClusterHealth> {
  return clusterHealth(log, system, servers);
}

async function settled(member: Member, servers: number): Promise<ClusterHealth> {
  let health = await healthOf(member, servers);
  const isSo = async (): Promise<boolean> => {
    health = await healthOf(member, servers);
    return unsettledReason(health, servers) === undefined;
  };
  await until(isSo, 30_000, `${servers} servers to settle`);
  return health;
}

/** Asks again, as managers do: the servers refuse a change, or are silent, until their leader has heard of the one before. */
async function retried<T>(ask: () => Promise<T>, what: string): Promise<T> {
  let answer: T | undefined;
  const isAnswered = async (): Promise<boolean> => {
    try {
      answer = await ask();
      return true;
    } catch (error) {
      if (error instanceof BusError) return false;
      throw error;
    }
  };
  await until(isAnswered, 10_000, what);
  return answer as T;
}

/** Every record from `first` on says its own number, on this server's copy or another's. */
async function expectRecords({ stateLog }: Member, first: number, last: number): Promise<void> {
  expect(await stateLog.bounds()).toEqual({ first, last });
  for (let next = first; next <= last;)
    for (const { seq, data } of await stateLog.read(next, 500)) {
      expect(seq).toBe(next++);
      expect(Buffer.from(data).toString()).toBe(`record ${seq}`);
    }
}

/** The server that a log is asked through may not have heard yet who has the log: then nothing was done. */
async function appended({ stateLog }: Member, last: number, data: Buffer): Promise<AppendOutcome> {
  let outcome = await stateLog.append(last, data);
  const isHeard = async (): Promise<boolean> => {
    if (outcome.kind !== 'unknown' || !/no responders/.test(outcome.cause)) return true;
    outcome = await stateLog.append(last, data);
    return false;
  };
  await until(isHeard, 10_000, 'its server to know of the log');
  return outcome;
}

/** Makes the log; the servers' own leader refuses that until it has heard from all of them. */
async function created({ stateLog }: Member, copies: number): Promise<void> {
  const isMade = (): Promise<boolean> =>
    stateLog.createIfMissing(101, copies).catch((error: unknown) => {
      if (error instanceof BusError && error.code === 'no-responder') return false;
      throw error;
    });
  await until(isMade, 10_000, `a log of ${copies} copies`);
}

describe('three managers', () => {
  let cluster: TestCluster;
  let last = 100;
  beforeAll(async () => {
    cluster = await TestCluster.start(3);
    await cluster.formed();
    const [first] = cluster.members as [Member];
    await created(first, 3);
  });
  afterAll(() => cluster.stop());

  test('a record appended through any of them is told to all', async () => {
    const heard = cluster.members.map(({ stateLog }) => {
      const seqs: number[] = [];
      stateLog.tail(({ seq }) => seqs.push(seq));
      return seqs;
    });
    for (const { log } of cluster.members) await log.connection().flush();
    const [first] = cluster.members;
    if (first !== undefined) await settled(first, 3);
    for (const member of cluster.members) {
      const { stateLog } = member;
      expect(await stateLog.createIfMissing(1)).toBe(false);
      for (let n = 0; n < 20; n++, last++)
        expect(await appended(member, last, Buffer.from(`record ${last + 1}`))).toEqual({
          kind: 'committed',
          seq: last + 1,
        });
      expect((await stateLog.append(last - 1, Buffer.from('late'))).kind).toBe('unknown');
    }
    const all = Array.from({ length: 60 }, (_, n) => 101 + n);
    await until(() => heard.every((seqs) => seqs.length >= all.length), 5_000, 'all to hear');
    expect(heard).toEqual([all, all, all]);
    for (const each of cluster.members) {
      const health = await settled(each, 3);
      expect(health.copies.map(({ first, last: end }) => [first, end])).toEqual(
        Array(3).fill([101, last]),
      );
      await expectRecords(each, 101, last);
    }
  });

  test('answers of the raft groups are of the known form', async () => {
    const [member] = cluster.members;
    if (member === undefined) throw new Error('no member');
    const found = await findServers(member.system);
    // a new nats-server: once this file passes with it, its version goes into the list
    expect(testedServers).toEqual(expect.arrayContaining(found.map(({ version }) => version)));
    const group = raftGroupOf(found);
    expect(group).toBe((await settled(member, 3)).streamGroup);
    const peers = new Set(cluster.members.map(({ server }) => peerIdOf(server.name)));
    for (const name of [group ?? '', metaGroup]) {
      const subject = `$NRG.V.${name}`;
      const answers = await member.system.requestMany(subject, encodeVoteRequest(0n), 4, 500);
      const votes = answers.map(({ data }) => decodeVoteResponse(data));
      expect(new Set(votes.map((vote) => vote?.peer))).toEqual(peers);
      expect(new Set(votes.map((vote) => vote?.term)).size).toBe(1);
      const servers = await queryServers(member.system, 3, 1_000);
      expect(servers.filter((server) => leads(server, name))).toHaveLength(1);
    }
    const ordinary = member.log.requestMany(`$NRG.V.${group}`, encodeVoteRequest(0n), 4, 200);
    await expect(ordinary).rejects.toMatchObject({ code: 'refused' });
  });

  test('kill -9 of the leader: commits go on within 4 s, nothing is lost', async () => {
    for (let round = 0; round < 2; round++) {
      const [any] = cluster.members;
      if (any === undefined) throw new Error('no member');
      const victim = cluster.member((await settled(any, 3)).streamLeader);
      const survivor = cluster.members.find((member) => member !== victim);
      if (survivor === undefined) throw new Error('no survivor');
      const { system } = survivor;
      const group = raftGroupOf(await findServers(system));
      const writer = new Writer(survivor, last);
      const events: string[] = [];
      const scope = new AbortController();
      const running = new Accelerator({
        system,
        group: () => group,
        stalledForMs: () => writer.stalledForMs(),
        nextRequest: () => Promise.resolve(),
        clock: systemClock,
        report: (event) => events.push(event),
      }).run(scope.signal);
      await until(() => writer.last >= last + 20, 5_000, 'records before');
      const before = writer.last;
      await cluster.kill(victim);
      await until(() => writer.last >= before + 20, 5_000, 'records after');
      await writer.stop();
      scope.abort();
      await running;
      expect(before).toBeGreaterThan(last);
      expect(writer.last).toBeGreaterThan(before);
      // the servers' own timeout is 4 to 9 s; how much quicker it is, `bench failover` tells
      expect(writer.gapMs).toBeLessThan(4_000);
      expect(events).toContain('election_poked');
      last = writer.last;
      await expectRecords(survivor, 101, last);
      await cluster.restart(victim);
      await settled(victim, 3);
      await expectRecords(victim, 101, last);
    }
  });

  test('while a leader answers nothing is poked', async () => {
    const [member] = cluster.members;
    if (member === undefined) throw new Error('no member');
    const { streamGroup } = await settled(member, 3);
    const events: object[] = [];
    const end = new AbortController();
    let asked = 0;
    await new Accelerator({
      system: member.system,
      group: () => streamGroup,
      stalledForMs: () => {
        // twice for each look at the group: it is told once, however often that is
        if (++asked === 6) end.abort();
        return 10_000;
      },
      nextRequest: () => Promise.resolve(),
      clock: systemClock,
      report: (event, fields) => events.push({ event, ...fields }),
    }).run(end.signal);
    expect(events).toEqual([{ event: 'election_not_poked', group: streamGroup, reason: 'led' }]);
  });

  test('the lead of both groups can be handed on', async () => {
    const [member] = cluster.members;
    if (member === undefined) throw new Error('no member');
    for (const { server } of cluster.members) {
      await stepDownStream(member.log, server.name);
      const toIt = Buffer.from(JSON.stringify({ placement: { preferred: server.name } }));
      await member.system.request('$JS.API.META.LEADER.STEPDOWN', toIt, 5_000);
      await until(
        async () => {
          const { streamLeader, metaLeader } = await healthOf(member, 3);
          return streamLeader === server.name && metaLeader === server.name;
        },
        5_000,
        `${server.name} to lead both`,
      );
    }
  });

  test('a manager without a pinned key is refused as a server; so is a worker, even with one', async () => {
    const worker = cluster.pki.identity('worker1', 'worker');
    const managers = cluster.members.map(({ options }) => options);
    const plan = await cluster.plan('manager9');
    const itsRoute = `127.0.0.1:${plan.cluster?.port}`;
    const trust = async (route: readonly string[], pin: readonly string[]): Promise<void> => {
      for (const { server, options } of cluster.members) {
        const { routes, pinnedCerts } = options.cluster;
        const changes = { routes: [...routes, ...route], pinnedCerts: [...pinnedCerts, ...pin] };
        await server.reload(options.tls, changes);
      }
    };
    const refused = (complaint: string): Promise<void> =>
      until(
        () => cluster.members.every((member) => timesSaid(member, complaint) > 0),
        5_000,
        complaint,
      );
    const alone = async (intruder: Member): Promise<void> => {
      expect(await queryServers(intruder.system, 4, 300)).toHaveLength(1);
      for (const { system } of cluster.members)
        expect(await queryServers(system, 4, 300)).toHaveLength(3);
    };
    // they dial it, and it dials them
    await trust([itsRoute], []);
    const intruder = await cluster.launchOutside(plan, managers);
    await refused('certificate not pinned');
    await alone(intruder);
    await trust([], [publicKeyPin(worker.cert)]);
    await intruder.server.reload(worker);
    await refused('authentication error');
    await alone(intruder);
    await intruder.server.stop();
    await cluster.reload(managers);
  });
});

describe('two managers', () => {
  let cluster: TestCluster;
  beforeEach(async () => {
    cluster = await TestCluster.start(2);
    await cluster.formed();
    await created(cluster.members[0] as Member, 2);
  });
  afterEach(() => cluster.stop());

  test('grow to three and shrink to two again, while records are written', async () => {
    const [member, other] = cluster.members;
    if (member === undefined || other === undefined) throw new Error('no members');
    await settled(member, 2);
    const writer = new Writer(member, 100);
    const joiner = await cluster.grow('manager3');
    await until(async () => (await healthOf(member, 3)).metaSize === 3, 5_000, 'three servers');
    await retried(() => member.stateLog.setReplicas(3), 'three copies');
    await retried(() => member.stateLog.setReplicas(3), 'three copies again');
    const grown = await settled(joiner, 3);
    expect(grown.copies).toHaveLength(3);

    await retried(() => member.stateLog.setReplicas(2), 'two copies');
    await settled(member, 3);
    const remove = (): Promise<boolean> =>
      removeServer(member.system, peerIdOf(joiner.server.name));
    expect(await retried(remove, 'the removal')).toBe(true);
    expect(await retried(remove, 'another removal')).toBe(false);
    await joiner.server.removed;
    await cluster.unpin(joiner);
    await joiner.server.stop();
    const shrunk = await settled(member, 2);
    expect(shrunk.copies.map(({ server }) => server).sort()).toEqual(
      [member.server.name, other.server.name].sort(),
    );
    await writer.stop();
    await expectRecords(other, 101, writer.last);
  });

  test('a key that is not pinned any more closes its routes; nothing changed is no reload', async () => {
    const [member, other] = cluster.members;
    if (member === undefined || other === undefined) throw new Error('no members');
    await settled(member, 2);
    const { server, options, system } = member;
    const count = reloads(member);
    await server.reload(options.tls, options.cluster);
    await server.reload(options.tls);
    expect(reloads(member)).toBe(count);
    const { routes } = options.cluster;
    const refused = refusals(member);
    await server.reload(options.tls, { routes, pinnedCerts: [publicKeyPin(options.tls.cert)] });
    expect(reloads(member)).toBe(count + 1);
    // nats-server says that it is done, and then closes the routes: what is asked in between still finds them
    await untilServers(system, 1);
    await until(() => refusals(member) > refused, 5_000, 'the other to come back, in vain');
    expect(await queryServers(system, 2, 500)).toHaveLength(1);
    await server.reload(options.tls, options.cluster);
    await untilServers(system, 2);
    await settled(member, 2);
  });
});

describe('a server that is taken out of the group while it is away', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start(3);
    await cluster.formed();
    await created(cluster.members[0] as Member, 3);
  });
  afterAll(() => cluster.stop());

  const groupOf = ({ log, stateLog, system }: Member): NatsLogGroup =>
    new NatsLogGroup({ stateLog, link: log, system, servers: () => cluster.members.length });

  test('is not told, and not let in by its name while others are; with a store of its own it is', async () => {
    const { metaLeader } = await settled(cluster.members[0] as Member, 3);
    const staying = cluster.member(metaLeader);
    const away = cluster.members.find((member) => member !== staying) as Member;
    await cluster.kill(away);
    expect(await removeServer(staying.system, peerIdOf(away.server.name))).toBe(true);
    expect((await healthOf(staying, 3)).metaSize).toBe(2);
    away.lines.length = 0;
    await cluster.restart(away);
    // when it has heard of the group as it is now it drops its copy of the log, which is others' now
    const copies = async (): Promise<readonly string[]> =>
      (await healthOf(staying, 3)).copies.map(({ server }) => server);
    const isHeard = async (): Promise<boolean> =>
      (await healthOf(staying, 3)).responded.includes(away.server.name);
    await until(isHeard, 10_000, 'it to be back');
    await until(
      async () => !(await copies()).includes(away.server.name),
      30_000,
      'its copy of the log to go',
    );
    expect(await groupOf(staying).isMember()).toBe(true);
    expect(await groupOf(away).isMember()).toBe(false);

    const later = await cluster.grow('manager4');
    await until(
      () =>
        groupOf(later)
          .isMember()
          .catch(() => false),
      30_000,
      'another one',
    );
    expect(await groupOf(away).isMember()).toBe(false);
    expect((await healthOf(staying, 4)).metaSize).toBe(3);
    expect(timesSaid(away, 'was removed from the cluster')).toBe(0);

    await away.server.stop();
    await rm(away.options.storeDir, { recursive: true, force: true });
    await cluster.restart(away);
    await until(
      () =>
        groupOf(away)
          .isMember()
          .catch(() => false),
      30_000,
      'it under another name',
    );
    expect((await healthOf(staying, 4)).metaSize).toBe(4);
  });
});
