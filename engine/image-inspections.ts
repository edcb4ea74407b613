import type { IncomingMessage } from 'node:http';
import type { InspectedImage } from '../domain/images/offer.ts';
import { setNewest } from '../domain/maps.ts';
import { type Clock, timeoutSignal } from '../lib/clock.ts';
import { linesOf } from '../lib/lines.ts';
import type { EngineClient } from './engine-client.ts';
import { inspectImage } from './engine-images.ts';

/** A result is reused for at most this long, ms, because a restart of the engine loses its events. */
export const reusedMs = 2_000;
export const inspectionsMax = 256;
/** The engine keeps this many events, so a list of this length may lack some. */
const eventsKept = 256;
const eventsTimeoutMs = 500;

interface Inspection {
  /** When it began, on the monotonic clock and on the wall clock, ms. */
  readonly beganAt: number;
  readonly beganAtWall: number;
  readonly result: Promise<InspectedImage | undefined>;
}

/**
 * Inspects images by name, and reuses a recent result if the engine has logged no image event since. With the containerd store, an
 * inspection costs the engine fifty times as much CPU as that list of events, and every task needs several.
 */
export class ImageInspections {
  readonly #engine: Pick<EngineClient, 'send'>;
  readonly #clock: Pick<Clock, 'now'>;
  /** The last inspection of each name, oldest first. */
  readonly #last = new Map<string, Inspection>();

  constructor(engine: Pick<EngineClient, 'send'>, clock: Pick<Clock, 'now'>) {
    this.#engine = engine;
    this.#clock = clock;
  }

  /** Resolves with undefined if the engine does not have the image. The result reflects every change that ended before this call. */
  async inspect(name: string): Promise<InspectedImage | undefined> {
    const last = this.#last.get(name);
    if (last !== undefined && (await this.#isCurrent(last))) return last.result;
    // An inspection that another caller has begun during the check is new enough.
    const newest = this.#last.get(name);
    return (newest !== undefined && newest !== last ? newest : this.#begin(name)).result;
  }

  #begin(name: string): Inspection {
    const times = { beganAt: this.#clock.now(), beganAtWall: Date.now() };
    const inspection = { ...times, result: inspectImage(this.#engine, name) };
    setNewest(this.#last, name, inspection, inspectionsMax);
    // The callers receive the error, and the next one tries again.
    inspection.result.catch(() => this.#last.delete(name));
    return inspection;
  }

  async #isCurrent({ beganAt, beganAtWall }: Inspection): Promise<boolean> {
    if (this.#clock.now() - beganAt >= reusedMs) return false;
    const types = await this.#eventTypesSince(beganAtWall).catch(() => undefined);
    return types !== undefined && types.length < eventsKept && !types.includes('image');
  }

  /** Lists past events instead of following the stream, which may deliver a build's event after the next command. */
  async #eventTypesSince(wallMs: number): Promise<readonly string[]> {
    // The engine reads the digits after the point as a fraction, and `Date.now()` rounds down.
    const seconds = (ms: number): string => (ms / 1_000).toFixed(3);
    const query = { since: seconds(wallMs), until: seconds(Date.now() + 1) };
    const signal = timeoutSignal(eventsTimeoutMs);
    const stream = await this.#engine.send({ path: '/events', query, isStream: true, signal });
    return Array.fromAsync(
      linesOf(stream as IncomingMessage),
      (line) => (JSON.parse(line) as { readonly Type: string }).Type,
    );
  }
}
