import { type Command, Option } from 'commander';
import { pastPages } from '../../api/watch/past-path.ts';
import { getJson } from '../../client/client.ts';
import { kinds } from '../../domain/store/kinds/table.ts';
import type { ApiNode } from '../../domain/model/docker-api.ts';
import { printableJson } from '../../domain/common/printable.ts';
import { daemonCommand } from '../../client/host.ts';
import { columns } from '../../lib/columns.ts';
import { runAndExit } from '../reporting.ts';
import { timeFlag } from '../time-flag.ts';
import {
  type AuditEntry,
  auditEntry,
  auditRow,
  isAudited,
  passesFilter,
  type AuditFilter,
} from './audit-entry.ts';

interface Flags extends AuditFilter {
  readonly host?: string;
  readonly since: Date;
  readonly until?: Date;
  readonly json?: boolean;
}

export function addAuditCommand(program: Command): void {
  daemonCommand(program, 'audit', 'show the audit log (manager only)')
    .addOption(
      new Option(
        '--since <TIME>',
        'show changes since a relative time (90s, 2h, 3d) or timestamp (2026-12-24T18:00)',
      )
        .argParser(timeFlag)
        .default(timeFlag('1d'), '1d'),
    )
    .option('--until <TIME>', 'show changes before this time (default: now)', timeFlag)
    .option('--service <SERVICE>', 'filter by service name or ID')
    .option('--node <NODE>', 'filter by node hostname or ID')
    .option('--by <WHO>', 'filter by client, node, user, certificate, address or "natswarm"')
    .option('--json', 'print one JSON object per line')
    .addHelpText(
      'after',
      `
Entries name the changed fields. Values are shown only for images, replicas and
availability. Each manager keeps its own history, limited by --events-kept-mb
and --events-kept-days. In JSON output, a "missingBefore" object marks a gap.`,
    )
    .action((flags: Flags) => runAndExit(() => audit(flags)));
}

/** The event types to request. Tasks are changed by natswarm, not by commands, so only their final states are included. */
const auditedEventTypes = [
  ...kinds.filter((kind) => !['task', 'actor', 'request'].includes(kind)),
  'task.complete',
  'task.failed',
  'task.rejected',
].join(',');

async function audit(flags: Flags): Promise<string | undefined> {
  const { host, since, until = new Date(), json: isJson = false } = flags;
  if (until <= since) throw new Error('--until must be later than --since');
  const hostnames = await hostnamesOf(host);
  const print = isJson ? printJson : tablePrinter(hostnames);
  const progress = new Progress();
  const bufferedEntries: AuditEntry[] = [];
  let count = 0;
  const flush = (): void => {
    progress.clear();
    count += bufferedEntries.length;
    print(bufferedEntries.splice(0));
  };
  for await (const { missingBefore, entries } of pages(host, since, until)) {
    if (missingBefore !== undefined) {
      flush();
      if (isJson) printJson([{ missingBefore }]);
      else process.stderr.write(gapText(missingBefore));
    }
    bufferedEntries.push(...entries.filter((entry) => passesFilter(entry, flags, hostnames)));
    if (bufferedEntries.length >= alignedRows) flush();
    progress.show(entries.at(-1)?.time);
  }
  flush();
  return count === 0 && !isJson ? `no matching changes since ${since.toISOString()}` : undefined;
}

/** The number of rows that are buffered and then printed with aligned columns. */
const alignedRows = 100;

interface Page {
  readonly entries: readonly AuditEntry[];
  /** Changes before this time are not kept on this manager. */
  readonly missingBefore: string | undefined;
}

const gapText = (missingBefore: string): string =>
  `natswarm: changes before ${missingBefore} are missing: this manager joined later, or they were deleted ` +
  '(--events-kept-mb, --events-kept-days). Other managers may have them.\n';

/** Yields the changes between `since` and `until` in pages, oldest first. */
async function* pages(host: string | undefined, since: Date, until: Date): AsyncGenerator<Page> {
  const { CreatedAt } = await getJson<{ readonly CreatedAt: string }>(host, '/swarm');
  // a swarm that is younger than `since` has no earlier changes
  const begunAt = Date.parse(CreatedAt) + firstChangeWithinMs;
  // `isWhole` is false if this manager lacks events before the page. The gap is reported at the next event, which may be on a later page.
  let hasUnreportedGap = false;
  for await (const page of pastPages((path) => getJson(host, path), {
    since: since.getTime(),
    only: auditedEventTypes,
  })) {
    const events = page.events.filter(({ time }) => Date.parse(time) < until.getTime());
    hasUnreportedGap ||= !page.isWhole;
    const [first] = page.events;
    const isGap = hasUnreportedGap && first !== undefined && Date.parse(first.time) > begunAt;
    yield {
      entries: events.filter(isAudited).map(auditEntry),
      missingBefore: isGap ? first.time : undefined,
    };
    hasUnreportedGap &&= first === undefined;
    // This page reaches past `until`.
    if (events.length < page.events.length) return;
  }
}

/** A new swarm records a change, its first node becoming ready, within this time, ms. A history that starts that early is complete. */
const firstChangeWithinMs = 60_000;

async function hostnamesOf(host: string | undefined): Promise<ReadonlyMap<string, string>> {
  const nodes = await getJson<readonly ApiNode[]>(host, '/nodes');
  return new Map(nodes.map(({ ID, Description }) => [ID, Description?.Hostname ?? '']));
}

function printJson(entries: readonly object[]): void {
  for (const entry of entries) process.stdout.write(`${printableJson(JSON.stringify(entry))}\n`);
}

/** Returns a function that prints batches of entries as one table. Columns widen to fit their cells. */
function tablePrinter(
  hostnames: ReadonlyMap<string, string>,
): (entries: readonly AuditEntry[]) => void {
  const widths = [20, 12, 14, 12, 0];
  let head: readonly (readonly string[])[] = [['TIME', 'WHO', 'COMMAND', 'OBJECT', 'CHANGE']];
  return (entries) => {
    if (entries.length === 0) return;
    const rows = [...head, ...entries.map((entry) => auditRow(entry, hostnames))];
    head = [];
    for (const line of columns(rows, '  ', widths)) process.stdout.write(`${line}\n`);
  };
}

/** Shows the progress of a long search on a terminal. */
class Progress {
  #isShown = false;

  show(place = 'no changes so far'): void {
    if (!process.stderr.isTTY) return;
    process.stderr.write(`\r\u001b[Ksearching: ${place}`);
    this.#isShown = true;
  }

  clear(): void {
    if (this.#isShown) process.stderr.write('\r\u001b[K');
    this.#isShown = false;
  }
}
