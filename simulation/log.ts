import type { AppendOutcome, LogRecord, StateLog, Unsubscribe } from '../bus/ports.ts';
import type { Clock } from '../lib/clock.ts';
import { Replicas } from './replicas.ts';
import type { Servers } from './servers.ts';

/** What can go wrong between a manager and the log. Rates are shares of 1, drawn for each message. */
export interface LogFaults {
  /** The one-way delay, uniformly distributed. Above the append timeout, a record may be written after its writer has given up. */
  delayMs: readonly [min: number, max: number];
  /** Requests that never arrive: nothing is written, and there is no response. */
  lostRequests: number;
  /** Responses that never arrive. An append is in the log all the same. */
  lostResponses: number;
  /** Appends that are written but reported as refused, as has been seen with a stale stream leader. */
  falseRefusals: number;
  /** New records that are written, but not delivered to a manager's live subscription (`tail`). */
  lostTails: number;
}

export const noFaults: LogFaults = {
  delayMs: [1, 1],
  lostRequests: 0,
  lostResponses: 0,
  falseRefusals: 0,
  lostTails: 0,
};

const appendTimeoutMs = 1_500;
const requestTimeoutMs = 2_000;

/**
 * A simulated cluster's state log. Each manager accesses it through its own `SimLogClient`. If `servers` is given, the log is replicated
 * on those servers (`replicas`), and works only while a majority of them is reachable.
 */
export class SimLog {
  readonly clock: Clock;
  readonly random: () => number;
  /** The current fault rates. Tests may change them at any time. */
  faults: LogFaults;
  #first: number;
  #records: Uint8Array[] = [];
  readonly #clients = new Set<SimLogClient>();
  readonly replicas: Replicas | undefined;
  /** Called for each record that is written. */
  onWrite: (seq: number) => void = () => undefined;

  constructor(
    clock: Clock,
    random: () => number,
    faults: LogFaults = noFaults,
    firstSeq = 1,
    servers?: Servers,
  ) {
    this.clock = clock;
    this.random = random;
    this.faults = faults;
    this.#first = firstSeq;
    if (servers === undefined) return;
    this.replicas = new Replicas(servers, clock, random, firstSeq - 1);
    servers.onChange(() => {
      for (const client of this.#clients) client.refresh();
    });
  }

  get first(): number {
    return this.#first;
  }
  get last(): number {
    return this.#first + this.#records.length - 1;
  }

  /** Creates a client. If the log is on servers, `server` is the one that the client is attached to. */
  client(server = ''): SimLogClient {
    const client = new SimLogClient(this, server);
    this.#clients.add(client);
    return client;
  }

  /** Appends with compare-and-swap. Returns the new sequence, or undefined if `expectedLast` is not the log's end. */
  write(expectedLast: number, data: Uint8Array): number | undefined {
    if (expectedLast !== this.last) return undefined;
    this.#records.push(Uint8Array.from(data));
    const record = { seq: this.last, data: Uint8Array.from(data) };
    this.replicas?.wrote(record.seq);
    this.onWrite(record.seq);
    for (const client of this.#clients) client.receive(record);
    return record.seq;
  }

  slice(from: number, max: number): readonly LogRecord[] {
    const start = Math.max(from, this.#first);
    return this.#records
      .slice(start - this.#first, start - this.#first + max)
      .map((data, index) => ({ seq: start + index, data: Uint8Array.from(data) }));
  }

  /** Drops the records up to and including `seq`. */
  purge(seq: number): void {
    const firstRetained = Math.min(seq, this.last) + 1;
    if (firstRetained <= this.#first) return;
    this.#records = this.#records.slice(firstRetained - this.#first);
    this.#first = firstRetained;
  }

  /** Silently replaces a record's bytes, as a failing disk does. */
  damage(seq: number, data: Uint8Array): void {
    this.#records[seq - this.#first] = data;
  }

  /** Drops the records after `last`, as if the remaining replicas had never received them. */
  truncate(last: number): void {
    if (last < this.last) this.#records = this.#records.slice(0, last - this.#first + 1);
  }

  delay(): number {
    const [min, max] = this.faults.delayMs;
    return min + this.random() * (max - min);
  }
  /** Returns true with the probability `rate`. */
  draw(rate: number): boolean {
    return rate > 0 && this.random() < rate;
  }
}

/** A manager's connection to the simulated log, with delays and injected faults. */
export class SimLogClient implements StateLog {
  readonly #log: SimLog;
  readonly #listeners = new Set<(record: LogRecord) => void>();
  /** The callbacks that fail the requests in flight when the log becomes unreachable. */
  readonly #inFlight = new Set<() => void>();
  readonly #server: string;
  #reachable = true;

  constructor(log: SimLog, server: string) {
    this.#log = log;
    this.#server = server;
  }

  get isReachable(): boolean {
    return this.#reachable;
  }
  /** Cuts this manager off the log, or brings it back. What was sent may still arrive. */
  setReachable(reachable: boolean): void {
    this.#reachable = reachable;
    this.refresh();
  }

  /** Fails the requests in flight if the client was cut off or its server is down. */
  refresh(): void {
    if (!this.#isConnected()) for (const end of this.#inFlight) end();
  }

  #isConnected(): boolean {
    return this.#reachable && this.#log.replicas?.isUp(this.#server) !== false;
  }
  #reachesLeader(): boolean {
    return this.#log.replicas?.reachesLeader(this.#server) !== false;
  }

  append(expectedLast: number, data: Uint8Array): Promise<AppendOutcome> {
    const unknown = (cause: string): AppendOutcome => ({ kind: 'unknown', cause });
    return this.#exchange<AppendOutcome>(
      () => {
        const seq = this.#log.write(expectedLast, data);
        if (seq === undefined || this.#log.draw(this.#log.faults.falseRefusals))
          return unknown('wrong last sequence');
        return { kind: 'committed', seq };
      },
      appendTimeoutMs,
      unknown,
    );
  }

  /** Reads from any reachable replica, so it needs no leader, and may lack the newest records. */
  read(from: number, max: number): Promise<readonly LogRecord[]> {
    const { replicas } = this.#log;
    const isOwnServerUp = (): boolean => replicas?.isUp(this.#server) !== false;
    return this.#request(() => {
      const end = replicas?.readEnd(this.#server) ?? Number.POSITIVE_INFINITY;
      return this.#log.slice(from, max).filter(({ seq }) => seq <= end);
    }, isOwnServerUp);
  }

  /** Reads one record from the log's leader, which never lags. */
  confirm(seq: number): Promise<LogRecord | undefined> {
    return this.#request(() => this.#log.slice(seq, 1).find((record) => record.seq === seq));
  }

  bounds(): Promise<{ readonly first: number; readonly last: number }> {
    return this.#request(() => ({ first: this.#log.first, last: this.#log.last }));
  }

  purge(seq: number): Promise<void> {
    return this.#request(() => this.#log.purge(seq));
  }

  tail(listener: (record: LogRecord) => void): Unsubscribe {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Delivers a newly written record to the `tail` listeners after a delay, unless the delivery is lost. */
  receive(record: LogRecord): void {
    if (this.#log.draw(this.#log.faults.lostTails)) return;
    this.#log.clock.setTimeout(() => {
      if (this.#isConnected() && this.#reachesLeader())
        for (const listener of this.#listeners) listener(record);
    }, this.#log.delay());
  }

  #request<T>(serve: () => T, arrives?: () => boolean): Promise<T> {
    return this.#exchange<{ value: T } | { cause: string }>(
      () => ({ value: serve() }),
      requestTimeoutMs,
      (cause) => ({ cause }),
      arrives,
    ).then((response) => {
      if ('cause' in response) throw new Error(response.cause);
      return response.value;
    });
  }

  /**
   * Simulates one request and its response. `fail` builds the result for a timeout or a lost connection.
   * @param arrives reports whether the responder is reachable; it is checked for the request and again for the response
   */
  #exchange<T>(
    serve: () => T,
    timeoutMs: number,
    fail: (cause: string) => T,
    arrives: () => boolean = () => this.#reachesLeader(),
  ): Promise<T> {
    const { clock, faults } = this.#log;
    if (!this.#isConnected()) return Promise.resolve(fail('no connection'));
    return new Promise((resolve) => {
      const settle = (outcome: T): void => {
        clock.clearTimeout(timer);
        this.#inFlight.delete(lose);
        resolve(outcome);
      };
      const lose = (): void => settle(fail('connection lost'));
      this.#inFlight.add(lose);
      const timer = clock.setTimeout(() => settle(fail('timeout')), timeoutMs);
      if (this.#log.draw(faults.lostRequests)) return;
      clock.setTimeout(() => {
        if (!arrives()) return;
        const response = serve();
        if (this.#log.draw(faults.lostResponses)) return;
        clock.setTimeout(() => {
          if (this.#inFlight.has(lose) && arrives()) settle(response);
        }, this.#log.delay());
      }, this.#log.delay());
    });
  }
}
