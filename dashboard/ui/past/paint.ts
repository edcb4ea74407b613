/** Draws the timeline: changes by users above the line, failures below. */

import type { Pen } from '../map/pen.ts';
import { clock, DAY } from '../../model/words.ts';
import type { Failures, Outage, EventLine } from './events.ts';
import { shareOf, ticksOf } from './scale.ts';

/** The margins of the time axis, and its distance from the top (`LINE`), in pixels. */
export const LEFT = 80;
export const RIGHT = 20;
const LINE = 40;

export interface StripScene {
  readonly width: number;
  readonly height: number;
  readonly now: number;
  /** The shown time; undefined for now. */
  readonly at: number | undefined;
  readonly changes: readonly EventLine[];
  readonly failures: readonly Failures[];
  readonly outages: readonly Outage[];
}

export function paintStrip(pen: Pen, scene: StripScene): void {
  const { width, height, now, at } = scene;
  const x = (time: number): number => LEFT + (width - LEFT - RIGHT) * shareOf(now - time);
  pen.fill('recent', x(now - DAY / 24), 0, width - x(now - DAY / 24), height);
  pen.fill('line', 20, LINE, width - 40, 1);
  pen.text('Changes', 20, LINE - 19, { ink: 'quiet', size: 11 });
  pen.text('Failures', 20, LINE + 12, { ink: 'quiet', size: 11 });
  for (const tick of ticksOf(now, width > 900)) {
    // A tick's label is left out where it would overlap the label of the selected time.
    const hasSpaceForLabel = at === undefined || Math.abs(x(tick.at) - x(at)) > 40;
    pen.fill('quiet', x(tick.at), LINE, 1, tick.isNamed ? 6 : 3);
    if (tick.isNamed && hasSpaceForLabel)
      pen.text(clock(tick.at), x(tick.at), height - 10, {
        ink: 'quiet',
        size: 11,
        align: 'center',
      });
  }
  const ink = at === undefined ? 'ink' : 'quiet';
  pen.text('now', width - RIGHT, height - 10, { ink, size: 11, align: 'right' });
  paintChanges(pen, scene, x);
  paintFailures(pen, scene, x);
  if (at !== undefined) paintMoment(pen, x(at), height, clock(at));
}

type X = (time: number) => number;

/** Draws a marker for each change. The newest are labelled first; the others get a label if there is space. */
function paintChanges(pen: Pen, { changes, width, now }: StripScene, x: X): void {
  // Labels are placed from right to left. This is the left edge of the last one.
  let lastLabelLeft = width;
  for (const { at, words } of changes) {
    if (now - at > DAY) break;
    const mid = x(at);
    const { context, inks } = pen;
    context.fillStyle = inks.change;
    context.beginPath();
    context.moveTo(mid - 4, LINE - 8);
    context.lineTo(mid + 4, LINE - 8);
    context.lineTo(mid, LINE - 1);
    context.fill();
    const short = words.length > 34 ? `${words.slice(0, 32)}…` : words;
    const labelWidth = pen.widthOf(short, 11);
    const right = Math.min(mid + labelWidth / 2, width - RIGHT, lastLabelLeft - 12);
    // There is no space if the label would end too far left of its marker, or begin left of the axis.
    if (right < mid - 14 || right - labelWidth < LEFT - 4) continue;
    pen.text(short, right, LINE - 19, { size: 11, align: 'right' });
    lastLabelLeft = right - labelWidth;
  }
}

/** Draws node outages as horizontal bars, and each minute with failed tasks as a vertical bar that grows with their count. */
function paintFailures(pen: Pen, { failures, outages }: StripScene, x: X): void {
  for (const { from, to } of outages)
    pen.fill('bad', x(from), LINE + 1, Math.max(3, x(to) - x(from)), 3);
  const most = Math.max(10, ...failures.map(({ count }) => count));
  for (const { at, count } of failures)
    pen.fill('bad', x(at) - 1.5, LINE + 1, 3, 5 + 14 * Math.sqrt(count / most));
}

/** Draws the cursor and the label of the selected past time. */
function paintMoment(pen: Pen, x: number, height: number, words: string): void {
  const labelWidth = pen.widthOf(words, 11, 600) + 10;
  pen.fill('ink', x - 1, LINE - 10, 2, height - LINE);
  pen.fill('ink', x - labelWidth / 2, height - 18, labelWidth, 16);
  pen.text(words, x, height - 9, { ink: 'page', size: 11, weight: 600, align: 'center' });
}
