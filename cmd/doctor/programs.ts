import { isOlder, type Requirement, requirements, versionIn } from '../../domain/requirements.ts';
import { isInconclusive, run } from '../../netplane/run.ts';
import type { Finding } from './finding.ts';

/**
 * Checks the versions of the programs that natswarm needs.
 * @param engine its version; undefined if the daemon does not answer
 * @param natsServer the daemon's program
 * @param isWorker needs no nats-server unless it is promoted
 */
export async function programFindings(
  engine: string | undefined,
  natsServer: string,
  isWorker: boolean,
): Promise<readonly Finding[]> {
  const of = requirements;
  const saidBy = (...command: [string, ...string[]]): Promise<string | undefined> =>
    run(command).catch((error: unknown) => (isInconclusive(error) ? '' : undefined));
  const server = programFinding(of.natsServer, await saidBy(natsServer, '--version'));
  return [
    programFinding(of.node, process.version),
    programFinding(of.engine, engine ?? (await saidBy('dockerd', '--version'))),
    server.verdict === 'bad' && isWorker ? { ...server, verdict: 'warning' } : server,
    programFinding(of.nftables, await saidBy('nft', '--version')),
    programFinding(of.iproute2, await saidBy('ip', '-V')),
    programFinding(of.conntrack, await saidBy('conntrack', '--version')),
  ];
}

/** @param said the program's output; undefined if it does not run */
export function programFinding(
  { name: of, oldest, todo }: Requirement,
  said: string | undefined,
): Finding {
  if (said === undefined) return { of, verdict: 'bad', said: 'not found', todo };
  const version = versionIn(said);
  if (version === undefined)
    return { of, verdict: 'unknown', said: 'it does not report its version' };
  const wanted = `${version}; ${oldest} or newer is needed`;
  return isOlder(version, oldest)
    ? { of, verdict: 'bad', said: wanted, todo }
    : { of, verdict: 'ok', said: wanted };
}
