// Workloads for scenarios with interruptions. Each one writes what happens to it to /srv/out on its host, which survives a reboot.

import { join } from 'node:path';
import { buildDatabase, postgres } from '../databases.ts';
import { loadImages, SLEEP, startEngine } from '../engine.ts';
import type { SshHost, SshHosts } from '../ssh-hosts.ts';
import { on, untilOn } from './servers.ts';

const out = '--mount type=bind,source=/srv/out,target=/out';

/** Logs its start and its stop signal, after which it exits with 0. It finishes when /srv/out/NAME.finish exists. */
export const politeScript = (name: string): string =>
  `trap "echo TERM >>/out/${name}; exit 0" TERM; trap "echo INT >>/out/${name}; exit 0" INT
  echo start >>/out/${name}
  until [ -e /out/${name}.finish ]; do sleep 1 & wait; done
  echo finish >>/out/${name}`;

export const runCommand = (name: string, flags = '', script = politeScript(name)): string =>
  `docker run --detach --name ${name} ${out} ${flags} ${SLEEP} sh -c '${script}'`;

export const create = 'docker service create --detach --no-resolve-image --restart-delay 1s';

export const serviceCommand = (name: string, flags = '', script = politeScript(name)): string =>
  `${create} --name ${name} ${out} ${flags} ${SLEEP} sh -c '${script}'`;

/** Returns each workload's log as one line, such as `start TERM start`. */
export async function logsOf(
  host: SshHost,
  names: readonly string[],
): Promise<Record<string, string>> {
  const script = `for name in ${names.join(' ')}; do echo $name=$(cat /srv/out/$name); done`;
  return Object.fromEntries((await on(host, script)).split('\n').map((line) => line.split('=')));
}

/** Waits until each workload has started at least this often. */
export const untilStarted = (host: SshHost, names: readonly string[], times = 1): Promise<void> =>
  untilOn(
    host,
    `for name in ${names.join(' ')}; do [ "$(grep -cx start /srv/out/$name)" -ge ${times} ] || exit; done`,
  );

/** A shell word for the ID of the database's container. */
export const database = '$(docker ps --quiet --filter label=com.docker.swarm.service.name=db)';

export const sql = (host: SshHost, statement: string): Promise<string> =>
  on(host, `echo "${statement}" | docker exec -i ${database} /sql`);

export const untilDatabaseRuns = (host: SshHost): Promise<void> =>
  untilOn(host, `echo 'select 1' | docker exec -i ${database} /sql`);

/** Starts PostgreSQL as the service `db`. */
export async function startDatabase(hosts: SshHosts, host: SshHost): Promise<void> {
  const archive = join(hosts.dir, 'postgres.tar');
  const builder = await startEngine({ name: 'builder' });
  try {
    await loadImages(builder);
    await buildDatabase(builder, postgres(), 'postgres:test');
    await builder.mustDocker('save', '--output', archive, 'postgres:test');
  } finally {
    await builder.stop();
  }
  await host.feed(archive, 'docker', 'load');
  const flags = `--constraint node.hostname==${host.name} --mount source=db,target=${postgres().dataDir}`;
  await on(hosts.host(1), `${create} --name db ${flags} postgres:test`);
  await untilDatabaseRuns(host);
}

/** Opens an idle session, and fills a table that PostgreSQL's crash recovery would empty. */
export async function openSession(host: SshHost): Promise<void> {
  await sql(host, 'drop table if exists cache; create unlogged table cache as select 1');
  // The client becomes a child of the server, which takes its death by a signal for a crash.
  await on(host, `docker exec -d ${database} sh -c 'sleep 9999 | /sql &'`);
  const idle = "select pid from pg_stat_activity where state = 'idle'";
  await untilOn(host, `echo "${idle}" | docker exec -i ${database} /sql | grep .`);
}

export async function hasDatabaseCrashed(host: SshHost): Promise<boolean> {
  await untilDatabaseRuns(host);
  return (await sql(host, 'select count(*) from cache')) === '0';
}
