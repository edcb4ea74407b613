import { type CommandResult, until } from './engine.ts';
import type { Host } from './hosts.ts';
import { containerOf, said } from './swarm-hosts.ts';

/** Finds and queries services with the PostgreSQL image of `databases.ts`, on whichever of these hosts they run. */
export function postgresServices(workers: () => readonly Host[]) {
  /** The hosts on which a container of the service runs. */
  async function hostsOf(service: string): Promise<readonly Host[]> {
    const has = (host: Host) => containerOf(host, service).then(Boolean, () => false);
    const found = await Promise.all(workers().map(has));
    return workers().filter((_, i) => found[i]);
  }

  async function untilOn(service: string, host?: Host): Promise<Host> {
    const isThere = (one: Host): boolean => one === (host ?? one);
    await until(async () => (await hostsOf(service)).some(isThere), 30_000, `${service} to run`);
    return (await hostsOf(service)).find(isThere) as Host;
  }

  /** Runs the statements as soon as the database accepts connections. */
  async function sql(service: string, text: string): Promise<string> {
    const attempt = async (statements: string): Promise<CommandResult> => {
      const host = await untilOn(service);
      const id = await containerOf(host, service).catch(() => 'gone');
      return host.engine.docker('exec', id, 'sh', '-c', `echo '${statements}' | /sql`);
    };
    await until(async () => (await attempt('select 1')).code === 0, 30_000, 'PostgreSQL');
    return said(await attempt(text));
  }

  const fill = (service: string): Promise<string> =>
    sql(service, 'create table t as select generate_series(1, 100) as n');
  const rowsOf = (service: string): Promise<string> => sql(service, 'select count(*) from t');

  return { hostsOf, untilOn, fill, rowsOf };
}
