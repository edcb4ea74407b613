import { testedServers } from '../../bus/nats/accelerator.ts';
import { bundledProgram } from '../../daemon/bundled-programs.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { isOlder, type Requirement, requirements, versionIn } from '../../domain/requirements.ts';
import { isInconclusive, run } from '../../netplane/run.ts';

export const restic: Requirement = {
  id: 'restic',
  name: 'restic',
  oldest: '0.19.1',
  todo: 'run "natswarm node upgrade --reinstall" or deploy/install, or install restic 0.19.1 or newer as /usr/local/lib/natswarm/bin/restic',
};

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
  const server = natsServerFinding(await saidBy(natsServer, '--version'));
  return [
    programFinding(of.node, process.version),
    programFinding(of.engine, engine ?? (await saidBy('dockerd', '--version'))),
    server.verdict === 'bad' && isWorker ? { ...server, verdict: 'warning' } : server,
    programFinding(of.nftables, await saidBy('nft', '--version')),
    programFinding(of.iproute2, await saidBy('ip', '-V')),
    programFinding(of.conntrack, await saidBy('conntrack', '--version')),
    resticFinding(await saidBy(bundledProgram('restic'), 'version')),
    rsyncFinding(await saidBy('rsync', '--version')),
  ];
}

/** The version that the installer prefers. */
const newestTested = testedServers.at(-1) ?? '';
const updateToDo = `run "natswarm node upgrade --reinstall", or install nats-server ${newestTested} as /usr/local/lib/natswarm/bin/nats-server and restart natswarm, one manager at a time`;
const keepToDo =
  'keep it, because an older version may not read its store; upgrade natswarm when a release has tested it';

/** An untested version works, so it is only a warning. It never advises a downgrade. */
export function natsServerFinding(output: string | undefined): Finding {
  const finding = programFinding(requirements.natsServer, output);
  const version = versionIn(output ?? '') ?? '';
  if (finding.verdict !== 'ok' || version === newestTested) return finding;
  if (testedServers.includes(version))
    return {
      ...finding,
      said: `${version}; ${newestTested} is recommended, because it fixes lost writes`,
    };
  return {
    ...finding,
    verdict: 'warning',
    said: `${version} is not tested: while any manager runs it, fast elections are disabled, and a failover delays commands by 4 s to 9 s`,
    todo: isOlder(version, newestTested) ? updateToDo : keepToDo,
  };
}

/** At most a warning: a node without volume backups does not need restic, and older versions work. */
export function resticFinding(output: string | undefined): Finding {
  const finding = programFinding(restic, output);
  if (finding.verdict !== 'bad') return finding;
  const said =
    output === undefined
      ? 'not found; "natswarm volume backup", "restore" and "snapshots" need it'
      : `${versionIn(output)}; volume backups work, but ${restic.oldest} or newer is recommended`;
  return { ...finding, verdict: 'warning', said };
}

/** At most a warning: only volume moves need rsync. */
export function rsyncFinding(output: string | undefined): Finding {
  const check = { id: 'program-rsync', of: 'rsync' };
  if (output !== undefined)
    return { ...check, verdict: 'ok', said: versionIn(output) ?? 'installed' };
  const said = 'not found; "natswarm volume move" needs it on both nodes';
  return { ...check, verdict: 'warning', said, todo: 'install rsync' };
}

/** @param said the program's output; undefined if it does not run */
export function programFinding(
  { id, name, oldest, todo }: Requirement,
  said: string | undefined,
): Finding {
  const check = { id: `program-${id}`, of: name };
  if (said === undefined) return { ...check, verdict: 'bad', said: 'not found', todo };
  const version = versionIn(said);
  if (version === undefined)
    return { ...check, verdict: 'unknown', said: 'it does not report its version' };
  const wanted = `${version}; ${oldest} or newer is needed`;
  return isOlder(version, oldest)
    ? { ...check, verdict: 'bad', said: wanted, todo }
    : { ...check, verdict: 'ok', said: wanted };
}
