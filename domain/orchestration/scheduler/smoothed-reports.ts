/** Time between two reports of a sender, ms. */
const everyMs = 10_000;
/** After this time without a report its sender counts as silent, ms. */
const validMs = 45_000;
/** The smoothing time constant, ms. A report that comes this long after the last one gets half of the weight. */
const halfMs = 50_000;

/** The metrics that many senders report, smoothed over about a minute. Callers pass the time, ms, which must not go back. */
export class SmoothedReports<T extends Readonly<Record<string, number>>> {
  readonly #last = new Map<string, { readonly at: number; readonly metrics: T }>();

  /**
   * Merges a report into the sender's moving average.
   * @param first the values from which the average starts if the sender has no recent report
   */
  add(sender: string, metrics: T, now: number, first: T = metrics): void {
    const last = this.#fresh(sender, now) ?? { at: now - everyMs, metrics: first };
    // weighed by time, so that frequent reports have no more influence
    const weight = (now - last.at) / (now - last.at + halfMs);
    const smooth = Object.entries(metrics).map(([name, value]) => {
      const before = last.metrics[name] ?? value;
      return [name, before + (value - before) * weight] as const;
    });
    this.#last.set(sender, { at: now, metrics: Object.fromEntries(smooth) as T });
  }

  /** Returns a sender's smoothed metrics, or undefined if it has not reported lately. */
  of(sender: string, now: number): T | undefined {
    return this.#fresh(sender, now)?.metrics;
  }

  delete(sender: string): void {
    this.#last.delete(sender);
  }

  clear(): void {
    this.#last.clear();
  }

  #fresh(sender: string, now: number): { readonly at: number; readonly metrics: T } | undefined {
    const last = this.#last.get(sender);
    return last !== undefined && now - last.at <= validMs ? last : undefined;
  }
}
