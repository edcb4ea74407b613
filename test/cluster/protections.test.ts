// Each protection that a user declares is in force, or the user is told otherwise. docs/internals/protections.md lists them all.

import { writeFile } from 'node:fs/promises';
import type { Server } from 'node:http';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { until } from '../support/engine.ts';
import { startAuthorizationPlugin } from '../support/protections/authorization-plugin.ts';
import { Subject } from '../support/protections/subject.ts';
import { SiteSwarm } from '../support/sites.ts';
import { said } from '../support/swarm-hosts.ts';
import { shellIn } from '../support/volumes.ts';

interface Row {
  readonly title: string;
  /** During an outage, it must reject or return a third result, so that the outage does not count as a protection. */
  readonly probe: (subject: Subject) => Promise<unknown>;
  readonly unprotected: unknown;
  readonly protected: unknown;
}

/** A row of scripts that all succeed in a service's container without the protection, and all fail with it. */
const prevents = (title: string, service: string, scripts: readonly string[], user = ''): Row => ({
  title,
  probe: (subject) => Promise.all(scripts.map((one) => subject.succeeds(service, one, user))),
  unprotected: scripts.map(() => true),
  protected: scripts.map(() => false),
});

/** A row for a service that must reach neither its stack's default network nor a machine outside the swarm. */
const isolates = (title: string, service: string): Row => ({
  title,
  async probe(subject) {
    const ping = `ping -c 1 -W 3 ${subject.swarm.hosts.gateway}`;
    const peer = await subject.addressOf('unbound');
    return {
      isPeerUp: await subject.reaches('open', peer),
      reachesPeer: await subject.reaches(service, peer),
      reachesOutside: await subject.succeeds(service, ping),
    };
  },
  unprotected: { isPeerUp: true, reachesPeer: true, reachesOutside: true },
  protected: { isPeerUp: true, reachesPeer: false, reachesOutside: false },
});

/** A script that succeeds unless the container's cgroup has this limit. `files` names the limit in cgroup v1 and v2. */
const lacksLimit = (files: string, limit: number): string =>
  `cd /sys/fs/cgroup; ! cat ${files} | grep -w ${limit}`;

const stackRows: readonly Row[] = [
  prevents('user, cap_drop and no-new-privileges confine the process', 'confined', [
    String.raw`grep '^Uid:\s0' /proc/1/status`,
    'grep "^CapBnd:.*[1-9a-f]" /proc/1/status',
    'grep "^NoNewPrivs:.0" /proc/1/status',
  ]),
  prevents(
    'root cannot write to a read-only container or volume',
    'confined',
    ['touch /file', 'touch /data/file'],
    '0',
  ),
  prevents('the kernel limits memory, CPU, processes and open files', 'confined', [
    lacksLimit('memory/memory.limit_in_bytes memory.max', 64 * 2 ** 20),
    lacksLimit('cpu/cpu.cfs_quota_us cpu.max', 50_000),
    lacksLimit('pids/pids.max pids.max', 50),
    'ulimit -n 100',
  ]),
  prevents('a secret’s mode keeps other users out', 'confined', ['cat /run/secrets/users'], '7'),
  {
    title: 'ports on 127.0.0.1 are private, on the routing mesh and in host mode',
    probe: async (subject) => ({
      other: await subject.isPublic('open'),
      bound: await Promise.all([subject.isPublic('mesh'), subject.isPublic('hostMode')]),
    }),
    unprotected: { other: true, bound: [true, true] },
    protected: { other: true, bound: [false, false] },
  },
  isolates('an internal network isolates a service', 'inner'),
  isolates('network_mode: none isolates a service', 'offline'),
  {
    title: 'a placement constraint keeps a service off the other node',
    async probe({ swarm, host, stack }) {
      const others = swarm.hosts.all.filter((one) => one !== host);
      const list = ['ps', '--quiet', `--filter=name=${stack}_placed`];
      const ids = [host, ...others].map(({ engine }) => engine.mustDocker(...list));
      return (await Promise.all(ids)).map((id) => id !== '');
    },
    unprotected: [true, true],
    protected: [true, false],
  },
  {
    title: 'the proxy applies a password, an allowlist and HSTS',
    async probe({ swarm, stack }) {
      const { status, headers } = await swarm.get(stack);
      return {
        status,
        hasHsts: 'strict-transport-security' in headers,
        admin: (await swarm.get(stack, '/admin')).status,
        office: (await swarm.get(stack, '/office')).status,
      };
    },
    // A request that reaches the application gets its 404.
    unprotected: { status: 200, hasHsts: false, admin: 404, office: 404 },
    protected: { status: 200, hasHsts: true, admin: 401, office: 403 },
  },
];

const hostRows: readonly Row[] = [
  prevents('the engine’s seccomp-profile and default-ulimits apply to tasks', 'open', [
    'ln -sf /bin/sh /tmp/link',
    'ulimit -n 1000',
  ]),
  {
    title: 'doctor names exactly the services whose ports ignore the engine’s ip',
    async probe(subject) {
      const isPublic = [await subject.isPublic('open'), await subject.isPublic('unbound')];
      const warning = await subject.warning('engine-default-address');
      return {
        isPublic,
        named: [...(warning.match(RegExp(`(?<=${subject.stack}_)\\w+`, 'g')) ?? [])],
      };
    },
    unprotected: { isPublic: [true, true], named: [] },
    protected: { isPublic: [true, true], named: ['open', 'unbound'] },
  },
  {
    title: 'doctor warns that overlay networks ignore the engine’s default-network-opts',
    probe: async (subject) => ({
      reachesPeer: await subject.reaches('mesh', 'open'),
      warns: (await subject.warning('engine-network-defaults')).includes('enable_icc'),
    }),
    unprotected: { reachesPeer: true, warns: false },
    protected: { reachesPeer: true, warns: true },
  },
  {
    title: 'an authorization plugin covers containers, and doctor warns that services bypass it',
    async probe(subject) {
      const isDenied = async (kind: string): Promise<boolean> =>
        said(await subject.host.docker(kind, 'rm', 'forbidden')).includes('authorization denied');
      return {
        deniesContainer: await isDenied('container'),
        deniesService: await isDenied('service'),
        warns: (await subject.warning('engine-authorization')).includes('guard'),
      };
    },
    unprotected: { deniesContainer: false, deniesService: false, warns: false },
    protected: { deniesContainer: true, deniesService: false, warns: true },
  },
  {
    title: 'an nftables rule in the prerouting hook closes one port of the routing mesh',
    probe: async (subject) => [await subject.isPublic('open'), await subject.isPublic('filtered')],
    unprotected: [true, true],
    protected: [true, false],
  },
  {
    title: 'a rule in a default-deny forward chain closes one port of the routing mesh',
    probe: async (subject) => [await subject.isPublic('open'), await subject.isPublic('denied')],
    unprotected: [true, true],
    protected: [true, false],
  },
];

const rows: readonly Row[] = [...stackRows, ...hostRows];

let swarm: SiteSwarm;
let plugin: Server;
let pluginSocket: string;
/** The worker and its stack, which have their protections from the start. */
let early: Subject;
/** The manager and its stack, which get them while they run. */
let late: Subject;

/** Probes until the result is one of `results`. Returns the last result or error, so that a failed assertion shows it. */
async function observe(row: Row, subject: Subject, ...results: unknown[]): Promise<unknown> {
  let last: unknown;
  const isConclusive = async (): Promise<boolean> => {
    last = await row.probe(subject).catch(String);
    return results.some((result) => isDeepStrictEqual(result, last));
  };
  await until(isConclusive, 30_000, row.title).catch(() => undefined);
  return last;
}

/** Waits for services to start, but fails as soon as they respond without the protection. */
async function expectProtected(row: Row, subject: Subject): Promise<void> {
  expect(await observe(row, subject, row.protected, row.unprotected)).toEqual(row.protected);
}

beforeAll(async () => {
  swarm = await SiteSwarm.create(2);
  const { hosts, manager } = swarm;
  pluginSocket = join(hosts.dir, 'guard.sock');
  plugin = await startAuthorizationPlugin(pluginSocket);
  early = new Subject(swarm, hosts.host(2), 'early', 8_100);
  late = new Subject(swarm, manager, 'late', 8_200);
  await early.protectHost(pluginSocket);
  await swarm.start();
  const users = join(hosts.dir, 'users');
  await writeFile(users, `ann:${await shellIn(hosts.dir, 'openssl passwd -apr1 secret')}\n`);
  await manager.mustDocker('secret', 'create', 'users', users);
});
afterAll(async () => {
  await swarm?.stop();
  plugin?.close();
});

describe('control: the probe detects that the protection is absent', () => {
  beforeAll(() => late.deploy({ isProtected: false }));
  test.each(rows)('$title', async (row) => {
    expect(await observe(row, late, row.unprotected)).toEqual(row.unprotected);
  });
});

describe('declared at the start', () => {
  beforeAll(() => early.deploy({ isProtected: true }));
  test.each(rows)('$title', (row) => expectProtected(row, early));
});

describe('added to a running stack', () => {
  beforeAll(() => late.deploy({ isProtected: true }));
  test.each(stackRows)('$title', (row) => expectProtected(row, late));
});

describe('added to a running node', () => {
  beforeAll(() => late.protectHost(pluginSocket));
  test.each(hostRows)('$title', (row) => expectProtected(row, late));
});

describe('after a reboot', () => {
  beforeAll(async () => {
    for (const host of swarm.hosts.all) await host.powerOff();
    for (const subject of [early, late]) {
      await subject.host.boot();
      await subject.protectHost(pluginSocket);
    }
    await swarm.hosts.startDaemons();
  });
  test.each(rows)('$title', async (row) => {
    await Promise.all([expectProtected(row, early), expectProtected(row, late)]);
  });
});
