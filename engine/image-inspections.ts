import type { IncomingMessage } from 'node:http';
import type { InspectedImage } from '../domain/orchestration/images/offer.ts';
import { setNewest } from '../domain/common/maps.ts';
import { type Clock, timeoutSignal } from '../lib/clock.ts';
import { linesOf } from '../lib/lines.ts';
import type { EngineClient } from './engine-client.ts';
import { inspectImage } from './engine-images.ts';

/** A result is reused for at most this long, ms, because a restart of the engine loses its events. */
export const reusedMs = 2_000;
export const inspectionsMax = 64;
/** The engine keeps this many events, so a list of this length may lack some. */
const eventBufferSize = 256;
const eventsTimeoutMs = 250;

interface Inspection {
  /** When it began, on the monotonic clock and on the wall clock, ms. */
  readonly beganAt: number;
  readonly beganAtWall: number;
  readonly image: Promise<InspectedImage | undefined>;
}

/**
 * Inspects images by name, and reuses a recent result if the engine has logged no image event since. With the containerd store, an
 * inspection costs the engine about thirty times as much CPU as that list of events, and every task needs several.
 */
export class ImageInspections {
  readonly #engine: Pick<EngineClient, 'send'>;
  readonly #clock: Pick<Clock, 'now'>;
  /** The newest inspection of each name, which may still run. */
  readonly #newest = new Map<string, Inspection>();
  /** The lookups that have not begun yet, by name. */
  readonly #pending = new Map<string, Promise<InspectedImage | undefined>>();

  constructor(engine: Pick<EngineClient, 'send'>, clock: Pick<Clock, 'now'>) {
    this.#engine = engine;
    this.#clock = clock;
  }

  /**
   * Inspects an image, or resolves with undefined if the engine lacks it. The result reflects every change that completed before this call.
   */
  inspect(name: string): Promise<InspectedImage | undefined> {
    // The lookup begins after this turn, so that tasks that start together also share the list of events.
    const lookup = this.#pending.get(name) ?? Promise.resolve().then(() => this.#lookUp(name));
    this.#pending.set(name, lookup);
    return lookup;
  }

  async #lookUp(name: string): Promise<InspectedImage | undefined> {
    this.#pending.delete(name);
    const earlier = this.#newest.get(name);
    if (earlier !== undefined && (await this.#isCurrent(earlier))) return earlier.image;
    // An inspection that began after this call needs no check.
    const newest = this.#newest.get(name);
    return (newest === undefined || newest === earlier ? this.#begin(name) : newest).image;
  }

  #begin(name: string): Inspection {
    const inspection = {
      beganAt: this.#clock.now(),
      beganAtWall: Date.now(),
      image: inspectImage(this.#engine, name),
    };
    setNewest(this.#newest, name, inspection, inspectionsMax);
    inspection.image.catch(() => {
      if (this.#newest.get(name) === inspection) this.#newest.delete(name);
    });
    return inspection;
  }

  /** Reports whether the inspection is recent, and no image has changed since it began. */
  async #isCurrent({ beganAt, beganAtWall }: Inspection): Promise<boolean> {
    if (this.#clock.now() - beganAt >= reusedMs) return false;
    const types = await this.#eventTypesSince(beganAtWall).catch(() => undefined);
    return types !== undefined && types.length < eventBufferSize && !types.includes('image');
  }

  /** Lists past events instead of following the stream, which may deliver a build's event after the next command. */
  async #eventTypesSince(wallMs: number): Promise<readonly string[]> {
    const seconds = (ms: number): string => (ms / 1_000).toFixed(3);
    // `Date.now()` rounds down, which would leave out the newest events.
    const query = { since: seconds(wallMs), until: seconds(Date.now() + 1) };
    const signal = timeoutSignal(eventsTimeoutMs);
    const stream = await this.#engine.send({ path: '/events', query, isStream: true, signal });
    return Array.fromAsync(
      linesOf(stream as IncomingMessage),
      (line) => (JSON.parse(line) as { readonly Type: string }).Type,
    );
  }
}
