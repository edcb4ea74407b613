/** Formats numbers, times and sizes. */

import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { listed } from '../../domain/common/words.ts';
import { cellState, type JobCounts, type LabelRow } from './protocol.ts';

const SECOND = 1000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

/** Formats a duration given in ms: `12 s`, `3 min`, `5 h`, `9 days`. */
export function duration(ms: number): string {
  // clocks may differ by seconds; later times are in the future of the shown state
  if (!Number.isFinite(ms) || ms < -MINUTE) return '';
  if (ms < MINUTE) return `${Math.max(1, Math.round(ms / SECOND))} s`;
  if (ms < HOUR) return `${Math.floor(ms / MINUTE)} min`;
  if (ms < 2 * DAY) return `${Math.floor(ms / HOUR)} h`;
  return `${Math.floor(ms / DAY)} days`;
}

const two = (value: number): string => String(value).padStart(2, '0');

/** Formats a time in the local time zone: `03:04`. */
export function clock(at: number, hasSeconds = false): string {
  const time = new Date(at);
  const seconds = hasSeconds ? `:${two(time.getSeconds())}` : '';
  return `${two(time.getHours())}:${two(time.getMinutes())}${seconds}`;
}

const months = 'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec'.split(' ');

/** Formats a time, with the date unless it is today: `12 Mar 03:04`. */
export function moment(at: number, now: number): string {
  const time = new Date(at);
  const isToday = time.toDateString() === new Date(now).toDateString();
  return isToday ? clock(at) : `${time.getDate()} ${months[time.getMonth()]} ${clock(at)}`;
}

/** Formats a rounded number with non-breaking spaces between thousands: `10 000`. */
export const formatNumber = (value: number): string =>
  // oxlint-disable-next-line regex/linear-time -- a formatted number has at most 24 characters
  String(Math.round(value)).replaceAll(/\B(?=(\d{3})+$)/g, '\u00a0');

/** Formats a count with its noun: `1 task`, `3 tasks`. */
export const many = (count: number, what: string): string =>
  `${formatNumber(count)} ${what}${count === 1 ? '' : 's'}`;

/** Returns the counts that are not zero, such as `2 running`. The most important come first, because a narrow terminal cuts off the rest. */
export function jobCountWords(jobs: JobCounts): readonly string[] {
  const words = (['running', 'queued', 'failed', 'succeeded', 'cancelled'] as const)
    .filter((state) => jobs[state] > 0)
    .map((state) => `${formatNumber(jobs[state])} ${state}`);
  return words.length > 0 ? words : ['no jobs'];
}

/** Formats labels as `disk=ssd, team`. A label whose value the server withholds has only its name. */
export const labelText = (labels: readonly LabelRow[]): string =>
  labels.map(({ name, value }) => (value === undefined ? name : `${name}=${value}`)).join(', ');

export { bytes } from '../../domain/common/words.ts';

export const percent = (share: number): string => `${Math.round(share * 100)}%`;

/** Returns the tag of an image: `2.4.1` for `registry:5000/shop/api:2.4.1`. */
export function tagOf(image: string): string {
  const name = image.split('@')[0] ?? '';
  return /:([^:/]+)$/.exec(name)?.[1] ?? 'latest';
}

/** Removes control characters, which could hide or reorder text. */
export const plain = (text: string): string =>
  text.replaceAll(/(?![\t\n])\p{Cc}|\p{Bidi_Control}/gu, '');

/** Returns a one-line note on a release: why it failed, what it restores, or else its images. */
export function releaseNote(
  release: ResponseOf<'release.list'>[number]['Releases'][number],
): string {
  const { Failure, Restores, Images, RestartLoop } = release;
  const names = listed(Failure?.Services.map(({ Name }) => Name) ?? []);
  const loop = RestartLoop && `${RestartLoop.Service} entered a restart loop`;
  // An excused failure did not roll the release back.
  if (Failure?.Excused) return `changes kept; ${loop ?? `${names} already lacked replicas`}`;
  if (loop) return loop;
  const cause = Failure?.Services[0]?.Text;
  if (Failure) return `${names} ${Failure.What}${cause ? `: ${cause}` : ''}`;
  if (Restores !== undefined) return `rollback to ${Restores}`;
  return listed([...new Set(Object.values(Images).map((image) => image.replace(/@.*/, '')))]);
}

/**
 * Returns a task's caption on the map: its image tag, or its state if it is starting, failed or lost.
 * @param from the image before the current update, which a task in the state `last` still runs
 */
export function versionWords(state: number, tag: string, from: string | undefined): string {
  if (state === cellState.starts) return `starting ${tag}`;
  if (state === cellState.failed) return 'failed';
  if (state === cellState.lost) return 'node is down';
  return state === cellState.last && from !== undefined ? `still ${tagOf(from)}` : tag;
}
