/** A piece of work in a trace. */
export interface TraceSpan {
  /** The span's W3C `traceparent`. Work that follows from this span passes it as its origin. */
  readonly traceparent: string;
  /** Ends the span. A span that is never ended is not sent. */
  end(error?: unknown): void;
}
export type SpanFields = Readonly<Record<string, string | number>>;

/** Makes spans and sends them somewhere. */
export interface SpanSource {
  /** Begins a span below the `traceparent` in `origin`, or a new trace for ''. Returns undefined if the trace is not sampled. */
  begin(name: string, origin: string, fields: SpanFields): TraceSpan | undefined;
  /** Returns the time on any clock, ms. */
  now(): number;
}

interface Origin {
  readonly traceparent: string;
  readonly until: number;
}

/** How long a trace continues after its last change of an object, ms. Later changes have other causes. */
const followedMs = 10 * 60_000;
/** Maximum number of objects whose traces are remembered. Beyond it, the older half is forgotten. */
export const followedMax = 10_000;

/**
 * Traces the work that follows from a command. An "origin" is the `traceparent` of the parent span. It passes from one piece of work to
 * the next with requests, records and messages, or with the object that both are about. Without a source, the tracer does nothing.
 */
export class Tracer {
  #source: SpanSource | undefined;
  readonly #origins = new Map<string, Origin>();

  /** Sets the source of spans; undefined: none are created. */
  use(source: SpanSource | undefined): void {
    this.#source = source;
    this.#origins.clear();
  }

  /** Begins a span. Returns undefined if `origin` is undefined, which means that the work belongs to no trace. */
  begin(name: string, origin: string | undefined, fields: SpanFields = {}): TraceSpan | undefined {
    return origin === undefined ? undefined : this.#source?.begin(name, origin, fields);
  }

  /**
   * Measures work. Its span ends with it, whether it succeeds or fails.
   * @param redact returns what the span may show of an error
   */
  async run<T>(
    name: string,
    origin: string | undefined,
    fields: SpanFields,
    work: (traceparent: string | undefined) => Promise<T>,
    redact = (error: unknown): unknown => error,
  ): Promise<T> {
    const span = this.begin(name, origin, fields);
    if (span === undefined) return work(undefined);
    try {
      const result = await work(span.traceparent);
      span.end();
      return result;
    } catch (error) {
      span.end(redact(error));
      throw error;
    }
  }

  /** Makes a span the origin of whatever happens to this object next. */
  follow(id: string, traceparent: string): void {
    if (this.#source === undefined) return;
    this.#origins.delete(id);
    this.#origins.set(id, { traceparent, until: this.#source.now() + followedMs });
    if (this.#origins.size <= followedMax) return;
    // many at once: a map finds its first key slowly after deletions
    for (const oldest of this.#origins.keys()) {
      if (this.#origins.size <= followedMax / 2) return;
      this.#origins.delete(oldest);
    }
  }

  /** Returns the origin for work on this object, or undefined if it has none or that has expired. */
  originOf(id: string): string | undefined {
    const origin = this.#origins.get(id);
    if (origin === undefined || this.#source === undefined) return undefined;
    if (origin.until > this.#source.now()) return origin.traceparent;
    this.#origins.delete(id);
    return undefined;
  }

  /**
   * Continues the traces of these objects, with one span for each trace. That span becomes the objects' new origin.
   * @returns the spans, which have to be ended
   */
  continue(
    name: string,
    ids: () => Iterable<string>,
    fields: SpanFields = {},
  ): readonly TraceSpan[] {
    if (this.#origins.size === 0) return [];
    const spans = new Map<string, TraceSpan>();
    for (const id of ids()) {
      const origin = this.originOf(id);
      const span = spans.get(origin ?? '') ?? this.begin(name, origin, fields);
      if (origin === undefined || span === undefined) continue;
      spans.set(origin, span);
      this.follow(id, span.traceparent);
    }
    return [...spans.values()];
  }
}

/** The instance of this process. */
export const tracer = new Tracer();
