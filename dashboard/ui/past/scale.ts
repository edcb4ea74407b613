/** The scale of the timeline: the last hour has half of its width. */

import { DAY } from '../../model/words.ts';

const HOUR = DAY / 24;

/** Returns the horizontal position of an age in ms: 0 at the left edge, 1 for the present. */
export function shareOf(age: number): number {
  if (age <= HOUR) return 1 - Math.max(0, age) / HOUR / 2;
  return Math.max(0, 0.5 * (1 - (age - HOUR) / (DAY - HOUR)));
}

/** Returns the age in ms at a horizontal position. It is the inverse of `shareOf`. */
export function ageAt(share: number): number {
  if (share >= 0.5) return (1 - Math.min(1, share)) * 2 * HOUR;
  return HOUR + (1 - Math.max(0, share) * 2) * (DAY - HOUR);
}

export interface Tick {
  readonly at: number;
  /** Whether the tick is labelled with its time. Ticks near the ends and the middle of the axis are not. */
  readonly isNamed: boolean;
}

/** Returns the ticks: full hours of local time, and every ten minutes in the last hour. */
export function ticksOf(now: number, isWide: boolean): readonly Tick[] {
  const offset = new Date(now).getTimezoneOffset() * 60_000;
  const ticks: Tick[] = [];
  const every = HOUR / 6;
  const first = Math.ceil((now - offset - DAY) / every) * every;
  for (let local = first; local < now - offset; local += every) {
    const at = local + offset;
    const age = now - at;
    const isHour = local % HOUR === 0;
    if (age <= HOUR) ticks.push({ at, isNamed: age > 3 * 60_000 && age < HOUR - 3 * 60_000 });
    else if (isHour) {
      const step = isWide ? 2 : 4;
      const isNamed =
        Math.round(local / HOUR) % step === 0 && age > HOUR * 2.5 && age < DAY - HOUR / 2;
      ticks.push({ at, isNamed });
    }
  }
  return ticks;
}
