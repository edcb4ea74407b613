import { operationsAt } from '../../client/client.ts';
import { waitFor } from '../../client/wait.ts';
import { duration } from '../../dashboard/model/words.ts';
import { durationIn } from '../../domain/common/duration.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import type { TargetType } from '../../domain/model/alerting.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { columns, section } from '../../lib/columns.ts';

/** A target is a destination for alerts, such as a webhook. */
type Target = ResponseOf<'alert.list'>['Targets'][number];

export interface AlertOptions {
  readonly host?: string;
  readonly secret: string;
  readonly type?: TargetType;
  readonly format?: string;
}

const testLimitS = 90;
const ago = (time: string): string => `${duration(Math.max(0, Date.now() - Date.parse(time)))} ago`;

function warn(warnings: readonly string[] = []): void {
  for (const warning of warnings) process.stderr.write(`Warning: ${printableLine(warning)}\n`);
}

export async function add(id: string, { host, secret, type }: AlertOptions): Promise<string> {
  const { Type, Warnings } = await operationsAt(host)('alert.add', { id, secret, type });
  warn(Warnings);
  return `Added the ${Type} target ${id}. Try it with "natswarm alert test ${shellWord(id)}".`;
}

export async function remove(id: string, { host }: AlertOptions): Promise<string> {
  return (await operationsAt(host)('alert.remove', { id })).ID;
}

export async function test(id: string, { host }: AlertOptions): Promise<string> {
  const call = operationsAt(host);
  await call('alert.test', { id });
  const checkTest = async () => {
    const target = (await call('alert.list', {})).Targets.find(({ ID }) => ID === id);
    if (target === undefined) throw new Error(`target ${id} was removed meanwhile`);
    return target.Test?.Done ? target : undefined;
  };
  const { Test, Warnings } = await waitFor(`the response of ${id}`, checkTest, testLimitS);
  warn(Warnings);
  const error = Test?.Error;
  if (error !== undefined) throw new Error(`${id} has not accepted the test: ${error}`);
  return `${id} has accepted the test message.`;
}

export async function silence(text: string, { host }: AlertOptions): Promise<string> {
  const ms = durationIn(text);
  if (ms === undefined) throw new Error(`expected a duration such as 30m, 2h or 3d, got "${text}"`);
  const { Until } = await operationsAt(host)('alert.silence', { seconds: Math.ceil(ms / 1_000) });
  return ms > 0 ? `No new alerts are sent until ${Until}.` : 'Alerts are sent again.';
}

export async function list({ host, format }: AlertOptions): Promise<string> {
  const found = await operationsAt(host)('alert.list', {});
  if (format === 'json') return JSON.stringify(found);
  const { Targets, Alerts, SilencedUntil } = found;
  const titles = ['NAME', 'TYPE', 'SECRET', 'LAST MESSAGE', 'STATUS'];
  const rows = Targets.map((target) => [
    target.ID,
    target.Type,
    target.Secret,
    lastMessageOf(target),
    statusOf(target),
  ]);
  const warnings = Targets.flatMap(({ ID, Warnings = [] }) =>
    Warnings.map((one) => `${ID}: ${one}`),
  );
  const openAlerts = columns(Alerts.map(({ Title, Since, Next }) => [Title, ago(Since), Next]));
  const lines = [
    ...columns([titles, ...rows]),
    ...section('Warnings:', warnings),
    ...section('Open alerts:', openAlerts),
  ];
  if (SilencedUntil) lines.push('', `Silenced until ${SilencedUntil}.`);
  return lines.map(printableLine).join('\n');
}

function lastMessageOf({ Type, LastSentAt, Error: error }: Target): string {
  if (LastSentAt === undefined) return 'never';
  // A heartbeat target receives a message every minute as long as it works.
  return Type === 'heartbeat' && !error ? 'each minute' : ago(LastSentAt);
}

function statusOf({ LastSentAt, Error: error }: Target): string {
  if (error) return `failing: ${error}`;
  return LastSentAt ? 'ok' : 'not tested';
}
