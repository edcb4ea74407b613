import { testedServers } from '../../bus/nats/accelerator.ts';
import { bundledProgram } from '../../daemon/bundled-programs.ts';
import type { Finding } from '../../domain/model/finding.ts';
import {
  isOlder,
  type Requirement,
  requirements,
  versionIn,
} from '../../domain/common/requirements.ts';
import { isInconclusive, run } from '../../netplane/run.ts';

export const restic: Requirement = {
  id: 'restic',
  name: 'restic',
  oldest: '0.19.1',
  todo: 'run "natswarm node upgrade --reinstall" or deploy/install, or install restic 0.19.1 or newer as /usr/local/lib/natswarm/bin/restic',
};

/** What a program printed, or that it is not installed, or that the attempt to run it proves nothing. */
export type ProgramResult = { readonly output: string } | 'missing' | 'inconclusive';

const versionOf = (result: ProgramResult): string | undefined =>
  typeof result === 'object' ? versionIn(result.output) : undefined;

/**
 * Checks the versions of the programs that natswarm needs.
 * @param engine The engine's version, or undefined if the daemon does not respond.
 * @param natsServer The nats-server executable that the daemon runs.
 * @param isWorker If true, a missing or old nats-server is only a warning, because a worker needs none until it is promoted.
 */
export async function programFindings(
  engine: string | undefined,
  natsServer: string,
  isWorker: boolean,
): Promise<readonly Finding[]> {
  const of = requirements;
  const resultOf = (...command: [string, ...string[]]): Promise<ProgramResult> =>
    run(command).then(
      (output) => ({ output }),
      (error: unknown) => (isInconclusive(error) ? 'inconclusive' : 'missing'),
    );
  const server = natsServerFinding(await resultOf(natsServer, '--version'));
  return [
    programFinding(of.node, { output: process.version }),
    programFinding(
      of.engine,
      engine === undefined ? await resultOf('dockerd', '--version') : { output: engine },
    ),
    server.verdict === 'bad' && isWorker ? { ...server, verdict: 'warning' } : server,
    programFinding(of.nftables, await resultOf('nft', '--version')),
    programFinding(of.iproute2, await resultOf('ip', '-V')),
    programFinding(of.conntrack, await resultOf('conntrack', '--version')),
    resticFinding(await resultOf(bundledProgram('restic'), 'version')),
    rsyncFinding(await resultOf('rsync', '--version')),
  ];
}

/** The version that the installer prefers. */
const newestTested = testedServers.at(-1) ?? '';
const updateToDo = `run "natswarm node upgrade --reinstall", or install nats-server ${newestTested} as /usr/local/lib/natswarm/bin/nats-server and restart natswarm, one manager at a time`;
const keepToDo =
  'keep it, because an older version may not read its store; upgrade natswarm when a release has tested it';

/** Rates the nats-server version. An untested version works, so it is only a warning, and the advice is never to downgrade. */
export function natsServerFinding(result: ProgramResult): Finding {
  const finding = programFinding(requirements.natsServer, result);
  const version = versionOf(result) ?? '';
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

/** Rates the restic version, at worst with a warning: only volume backups need restic, and older versions work. */
export function resticFinding(result: ProgramResult): Finding {
  const finding = programFinding(restic, result);
  if (finding.verdict !== 'bad') return finding;
  const said =
    result === 'missing'
      ? 'not found; "natswarm volume backup", "restore" and "snapshots" need it'
      : `${versionOf(result)}; volume backups work, but ${restic.oldest} or newer is recommended`;
  return { ...finding, verdict: 'warning', said };
}

/** Checks that rsync is installed. Its absence is only a warning, because only volume moves need it. */
export function rsyncFinding(result: ProgramResult): Finding {
  const check = { id: 'program-rsync', of: 'rsync' };
  if (result !== 'missing')
    return { ...check, verdict: 'ok', said: versionOf(result) ?? 'installed' };
  const said = 'not found; "natswarm volume move" needs it on both nodes';
  return { ...check, verdict: 'warning', said, todo: 'install rsync' };
}

/** Compares a program's version with the oldest supported one. */
export function programFinding(
  { id, name, oldest, todo }: Requirement,
  result: ProgramResult,
): Finding {
  const check = { id: `program-${id}`, of: name };
  if (result === 'missing') return { ...check, verdict: 'bad', said: 'not found', todo };
  const version = versionOf(result);
  if (version === undefined)
    return { ...check, verdict: 'unknown', said: 'it does not report its version' };
  const wanted = `${version}; ${oldest} or newer is needed`;
  return isOlder(version, oldest)
    ? { ...check, verdict: 'bad', said: wanted, todo }
    : { ...check, verdict: 'ok', said: wanted };
}
