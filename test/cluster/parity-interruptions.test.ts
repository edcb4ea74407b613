// Each interruption hits a database, dumps and imports, a job and standalone containers at once. They all run on s2. The tests of one
// installation share the servers.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, describe as always, beforeAll, expect, test } from '@jest/globals';
import { postgresBin } from '../support/databases.ts';
import { isExtended } from '../support/extended.ts';
import { type Difference, dockerOracle, isDocker } from '../support/parity/oracle.ts';
import {
  install,
  newInstallation,
  oldestInstaller,
  on,
  succeeds,
  untilOn,
  upgradesFrom,
} from '../support/parity/servers.ts';
import * as work from '../support/parity/work.ts';
import { mustRunLong } from '../support/recovery-site.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const describe = canRunSystemd ? always : always.skip;
const expectParity = dockerOracle('interruptions');
const daemon = isDocker ? 'docker' : 'natswarm';
const policies = ['no', 'always', 'unless-stopped', 'on-failure'];
const rows = 400_000;

let hosts: SshHosts;
let manager: SshHost;
let node: SshHost;

/** Starts a dump and an import from this host. Both pause partway, until `finishStreams`. */
async function startStreams(client: SshHost): Promise<void> {
  const id = client === node ? await on(node, `echo ${work.database}`) : 'db.1';
  const table = `from_${client.name}`;
  await work.sql(node, `drop table if exists ${table}; create table ${table} (n int)`);
  await client.write(
    '/srv/streams',
    `cd /srv/out; set -o pipefail
    hold() { until [ -e go ]; do sleep 0.5; done; }
    insert() { echo "insert into ${table} select generate_series(1, ${rows / 2}); select 1;"; }
    { docker exec ${id} ${postgresBin()}/pg_dump -h /tmp -U postgres -t orders | { head -c 9000; hold; cat; } >dump; echo $? >dump.code; } &
    { insert; hold; insert || true; } | docker exec -i ${id} /sql >import; echo \${PIPESTATUS[1]} >import.code
    wait`,
  );
  await on(client, 'systemd-run flock /run/streams bash /srv/streams');
  await untilOn(client, '[ -s /srv/out/dump ] && [ -s /srv/out/import ]');
}

async function finishStreams(client: SshHost): Promise<Record<'dump' | 'import', string>> {
  await on(client, 'touch /srv/out/go');
  await untilOn(client, 'flock --nonblock /run/streams true');
  await work.untilDatabaseRuns(node);
  const resultOf = async (name: string, count: string): Promise<string> => {
    if (!(await succeeds(client, `grep -x 0 /srv/out/${name}.code`))) return 'failed';
    return Number(count) === rows ? 'whole' : 'truncated, with exit code 0';
  };
  const imported = await work.sql(node, `select count(*) from from_${client.name}`);
  return {
    dump: await resultOf('dump', await on(client, "grep -c '^[0-9]' /srv/out/dump")),
    import: await resultOf('import', imported),
  };
}

async function startWork(): Promise<void> {
  await untilOn(manager, 'docker service ls -q --filter name=job | xargs -r docker service rm');
  await on(node, `docker rm --force ${policies.join(' ')}; systemctl reset-failed`);
  for (const host of hosts.all) await on(host, 'rm -rf /srv/out; mkdir -p /srv/out');
  await work.openSession(node);
  for (const policy of policies) await on(node, work.runCommand(policy, `--restart ${policy}`));
  const flags = '--mode replicated-job --constraint node.hostname==s2';
  await on(manager, work.serviceCommand('job', flags));
  await work.untilStarted(node, [...policies, 'job']);
  await startStreams(node);
  // Docker cannot reach a container on another node.
  if (!isDocker) await startStreams(manager);
}

const untilReady = (): Promise<void> =>
  untilOn(manager, `[ "$(docker node ls --format '{{.Status}}' | uniq)" = Ready ]`);

async function whileCut<T>(action: () => Promise<T>): Promise<T> {
  await hosts.fabric.cut('s1', 's2');
  try {
    return await action();
  } finally {
    await hosts.fabric.heal(undefined);
  }
}

/** The streams continue during the cut, so that it hits data in flight. */
const cutFor = (ms: number): Promise<void> =>
  whileCut(async () => {
    await Promise.all([sleep(ms), on(manager, 'touch /srv/out/go')]);
  });

const keptRunning: Difference = {
  row: 'Daemon restart or crash',
  natswarm: { ...Object.fromEntries(policies.map((name) => [name, 'start'])), job: 'start finish' },
};

interface Interruption {
  readonly name: string;
  readonly run: () => Promise<unknown>;
  /** What becomes of the streams from the other node. */
  readonly remote: 'whole' | 'failed';
  readonly differences?: readonly Difference[];
}

const restart = { remote: 'failed', differences: [keptRunning] } as const;
const interruptions: readonly Interruption[] = [
  { name: 'a network cut of 1 s', run: () => cutFor(1_000), remote: 'whole' },
  { name: 'a network cut of 8 s', run: () => cutFor(8_000), remote: 'whole' },
  { name: 'a daemon restart', run: () => on(node, `systemctl restart ${daemon}`), ...restart },
  {
    name: 'a daemon crash',
    run: () => on(node, `systemctl kill --kill-who=main --signal=KILL ${daemon}`),
    ...restart,
  },
  { name: 'an engine restart', run: () => on(node, 'systemctl restart docker'), ...restart },
  {
    name: 'an upgrade',
    run: () =>
      isDocker
        ? on(node, 'systemctl restart docker')
        : mustRunLong(hosts.laptop, 'natswarm node upgrade --reinstall s2'),
    ...restart,
  },
  { name: 'a reboot', run: () => node.reboot(), remote: 'failed' },
];

async function observe(): Promise<Record<string, unknown>> {
  await untilOn(node, 'docker info');
  const streams = await finishStreams(node);
  await untilReady();
  await on(node, 'touch /srv/out/job.finish');
  await untilOn(manager, 'docker service ls | grep "1/1 completed"');
  return {
    ...streams,
    hasDatabaseCrashed: await work.hasDatabaseCrashed(node),
    ...(await work.logsOf(node, [...policies, 'job'])),
  };
}

const installations = isExtended ? upgradesFrom(oldestInstaller) : [newInstallation];

describe.each(installations)('$name', (installation) => {
  beforeAll(async () => {
    hosts = await startSshHosts(2, true);
    manager = hosts.host(1);
    node = hosts.host(2);
    await install(hosts, installation);
    await work.startDatabase(hosts, node);
    const orders = `select n, md5(n::text) from generate_series(1, ${rows}) n`;
    await work.sql(node, `create table orders as ${orders}`);
  });
  afterAll(() => hosts?.down());

  test.each(interruptions)('$name', async ({ name, run, remote, differences = [] }) => {
    await startWork();
    await run();
    const observed = await observe();
    const fromManager = isDocker ? undefined : await finishStreams(manager);
    expectParity(name, observed, ...differences);
    if (fromManager) expect(fromManager).toEqual({ dump: remote, import: remote });
  });

  (isDocker ? test.skip : test)(
    'an on-failure service with a volume runs again after a long reboot',
    async () => {
      const flags = '--restart-condition on-failure --constraint node.hostname==s2';
      const names = ['kept', 'done'];
      await on(manager, work.serviceCommand('kept', `${flags} --mount source=kept,target=/data`));
      await on(manager, work.serviceCommand('done', flags));
      await work.untilStarted(node, names);
      await whileCut(async () => {
        await on(node, 'touch /srv/out/done.finish');
        await untilOn(node, '! docker ps | grep " done[.]"');
        await node.reboot();
        await untilOn(manager, 'docker service ls --filter name=kept | grep 0/1');
      });
      await work.untilStarted(node, ['kept'], 2);
      expect(await work.logsOf(node, names)).toEqual({
        kept: 'start TERM start',
        done: 'start finish',
      });
      expect(await on(manager, 'docker service ps --quiet done | wc -l')).toBe('1');
    },
  );

  test('a lost quorum', async () => {
    await on(manager, 'docker node promote s2');
    await untilOn(node, 'docker node ls | grep Reachable');
    await work.untilDatabaseRuns(node);
    await startWork();
    await on(node, work.runCommand('mysql-8.4'));
    const task = await on(node, `docker ps --format '{{.Names}}' | grep '^db[.]'`);
    const commands = await whileCut(async () => {
      await untilOn(node, '! docker node update --label-add probe=1 s2');
      return {
        execTask: await succeeds(node, `docker exec ${task} true`),
        logsOfTask: await succeeds(node, `docker logs ${task}`),
        execStandalone: await succeeds(node, 'docker exec mysql-8.4 true'),
        logsOfStandalone: await succeeds(node, 'docker logs mysql-8.4'),
        prune: await succeeds(node, 'docker system prune --all --force'),
        isImagePruned: !(await succeeds(node, 'docker image inspect natswarm-web:2')),
      };
    });
    expectParity('a lost quorum', { ...commands, ...(await observe()) });
    if (!isDocker)
      for (const result of Object.values(await finishStreams(manager)))
        expect(['whole', 'failed']).toContain(result);
  });
});
