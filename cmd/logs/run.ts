import { pastPath } from '../../api/watch/past-path.ts';
import { Client } from '../../client/client.ts';
import { findHost } from '../../client/daemon-request.ts';
import { isForwarded, poolSize } from '../../client/tunnel.ts';
import { exitWithClosedPipe } from '../closed-pipe.ts';
import { Catalog, type LogTask } from './catalog.ts';
import { warnOfDeleted } from './deleted.ts';
import type { LogFlags } from './flags.ts';
import { Follower } from './follower.ts';
import { type Format, jsonFormat, print, textFormat } from './output.ts';
import { PastLines } from './past.ts';
import { LogSource } from './source.ts';

/** A quarter of the streams that the daemon allows for all clients. */
const streamsMax = 32;

/** Runs `natswarm logs`. */
export async function showLogs(words: readonly string[], flags: LogFlags): Promise<undefined> {
  const { since, until } = flags;
  if (since && until && until <= since) throw new Error('--until must be later than --since');
  const client = new Client(await findHost(flags.host));
  return printLogs(client, Catalog.of(client, words), flags);
}

/** Prints the past lines of the selected tasks, and then follows the logs if that is requested. */
export async function printLogs(
  client: Client,
  selected: Catalog | Promise<Catalog>,
  flags: LogFlags,
): Promise<undefined> {
  const { since, until, tail = Number.POSITIVE_INFINITY } = flags;
  // This request for past events only checks that the swarm has a leader. Without one, it fails after a single wait, whereas each list
  // request would wait too, and then return outdated state.
  const leaderCheck = client.get(pastPath({ since: Date.now() }));
  const [catalog] = await Promise.all([selected, leaderCheck]);
  await catalog.refresh();
  const source = new LogSource(client, since, until);
  const isFollowing = flags.follow === true && source.period.until > Date.now();
  const follower = isFollowing ? new Follower(source, catalog) : undefined;
  if (isFollowing) exitWithClosedPipe();
  await follower?.open();
  const format = flags.json ? jsonFormat : textFormat(catalog.tasks.values());
  // If sshd does not forward the tunnel, each stream takes one of its few sessions.
  const isRelayed = client.host.tunnel !== undefined && !isForwarded(client.host);
  const past = new PastLines({
    source,
    tasks: [...catalog.tasks.values()],
    tail,
    streamsMax: isRelayed || isFollowing ? poolSize : streamsMax,
    seen: follower?.seen,
  });
  // Warns about the deleted tasks whose lines are missing since the given time.
  const warnSince = (sinceMs: number): Promise<void> =>
    warnOfDeleted(client.host, catalog, { ...source.period, since: sinceMs });
  // Without `--tail`, the whole period is printed, so the search for deleted tasks starts now. With it, only the time since the first
  // printed line may matter, so the search waits until the lines are printed.
  let warning = Number.isFinite(tail) ? undefined : warnSince(source.period.since);
  const firstLineTime = await printPast(past, catalog, format);
  const printedSince = past.isCut ? firstLineTime : source.period.since;
  if (printedSince !== undefined) warning ??= warnSince(printedSince);
  await Promise.all([warning, follower?.run(format)]);
  if (!source.isComplete) process.exitCode = 1;
  return undefined;
}

/** Prints the past lines, and resolves with the time of the first one, ms. */
async function printPast(
  past: PastLines,
  { tasks }: Catalog,
  format: Format,
): Promise<number | undefined> {
  let first: string | undefined;
  for await (const lines of past) {
    first ??= lines[0]?.time;
    await print(lines.map((line) => format(line, tasks.get(line.task) as LogTask)).join(''));
  }
  return first === undefined ? undefined : Date.parse(first);
}
