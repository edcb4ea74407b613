import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterNames } from '../domain/network/names.ts';
import type { Report } from '../lib/report.ts';
import { nameSource } from '../netplane/dns/resolv-conf.ts';
import type { ResolvDirs } from '../netplane/dns/resolv-files.ts';
import { DnsResponder, type HeldSockets } from '../netplane/dns/responder.ts';
import { TableFiles } from '../netplane/tables/table-files.ts';
import type { Config } from './config.ts';

export interface NameServer {
  readonly names: ClusterNames;
  readonly responder: DnsResponder;
  readonly dirs: ResolvDirs;
}

/**
 * Creates the name server for containers. With sockets that systemd holds, it answers at once from the tables of the previous daemon,
 * without waiting for the engine or the swarm.
 */
export function startNameServer(
  { runDir, stateDir }: Pick<Config, 'runDir' | 'stateDir'>,
  held: HeldSockets | undefined,
  report: Report,
): NameServer {
  const names = new ClusterNames();
  const resolvDir = join(runDir, 'network/resolv');
  const standaloneDir = join(stateDir, 'standalone-dns');
  const source = nameSource(names, resolvDir, Math.random, '/etc/resolv.conf', standaloneDir);
  const responder = new DnsResponder({ names: source, random: Math.random, report });
  if (held !== undefined) {
    const tablesDir = join(runDir, 'network/tables');
    if (existsSync(tablesDir))
      for (const change of new TableFiles(tablesDir).read()) names.apply(change);
    responder.serveHeld(held);
  }
  return { names, responder, dirs: { resolvDir, standaloneDir } };
}
