import { entryIn } from '../../domain/maps.ts';
import type { PortResponse, ResponseProbe } from '../../domain/model/sockets.ts';
import { sameData } from '../../domain/same-data.ts';
import { backoffMs, ChangeSignal } from '../../lib/async.ts';
import { pause } from '../../lib/clock.ts';
import { background } from '../../lib/report.ts';
import { inScope, untilDone } from '../../lib/scopes.ts';
import type { UplinkPorts } from './ports/agent.ts';
import type { ProbeResult, RoutedTask } from './ports/proxy.ts';

/** A port that responds is asked `every` ms, and through a proxy after `confirm` ms. One that is silent for `overdue` ms is more than busy. */
const timeMs = { every: 60_000, confirm: 290_000, overdue: 120_000 } as const;
/** A deploy or `proxy enable` may be waiting for the first confirmation, and a request that no proxy can send costs little. */
const confirmAgainMs = 3_000;
/** Earlier requests stay open meanwhile: a slow application responds to the first one, and one that was not ready to a later one. */
const repeats = { firstMs: 2_000, maxMs: 30_000 } as const;
/** A server that is up, but has ignored its first requests, may be ready at any moment. */
const ignoredAgainMs = 6_000;
/** Only the first attempts count, because the queue of a server that never accepts fills up, and then drops connections too. */
const attemptsToConnect = 3;

/** `unsent`: no proxy has asked, which says nothing about the task. */
export type RelayResult = 'response' | 'silence' | 'unsent';
/** Why a proxy is asked: the node has got a response, it has got none, or it wants to know whether the server is up. */
type Purpose = 'confirmation' | 'replacement' | 'malformed';

interface ResponsePorts extends Pick<UplinkPorts, 'clock' | 'log'>, Pick<RoutedTask, 'ask'> {
  /** Never rejects. */
  readonly askThroughProxy: (port: number, isMalformed: boolean) => Promise<RelayResult>;
  readonly onChange: () => void;
}

/** Finds out whether one port of a routed task responds to requests, until it is stopped. */
export class ResponseWatch {
  readonly probe: ResponseProbe;
  readonly #ports: ResponsePorts;
  readonly #end = new AbortController();
  readonly #hurried = new ChangeSignal();
  /** One request for each purpose at a time, because the leader refuses more. */
  readonly #relayed = new Map<Purpose, Promise<RelayResult>>();
  /** The result of the latest request, and when that was sent. */
  #proxySaw: { readonly result: 'response' | 'silence'; readonly at: number } | undefined;
  #response: PortResponse;

  /** @param known what an earlier agent has reported */
  constructor(
    ports: ResponsePorts,
    probe: ResponseProbe,
    known: PortResponse = { port: probe.port, state: 'awaited' },
  ) {
    this.#ports = ports;
    this.probe = probe;
    this.#response = known;
  }

  get response(): PortResponse {
    return this.#response;
  }

  async run(): Promise<void> {
    const { signal } = this.#end;
    for (; !signal.aborted; await this.#untilNextRound(signal)) {
      const round = new AbortController();
      await inScope([signal, round.signal], (scope) => this.#untilResponse(round, scope));
    }
  }

  /** Asks a silent port again now. */
  hurry(): void {
    this.#hurried.notify();
  }

  stop(): void {
    this.#end.abort();
  }

  async #untilNextRound(scope: AbortSignal): Promise<void> {
    const [{ clock }, { port }] = [this.#ports, this.probe];
    const end = clock.now() + timeMs.every;
    while (this.#response.state === 'unconfirmed' && clock.now() < end) {
      await pause(clock, confirmAgainMs, scope);
      if (scope.aborted) return;
      if ((await this.#relay('confirmation')) === 'response') this.#set({ port, state: 'given' });
    }
    if (clock.now() < end) await pause(clock, end - clock.now(), scope);
  }

  async #untilResponse(round: AbortController, scope: AbortSignal): Promise<void> {
    const { clock, log } = this.#ports;
    const { port } = this.probe;
    // the silence may have begun with a confirmation between two rounds
    const since =
      (this.#response.state === 'awaited' ? this.#proxySaw?.at : undefined) ?? clock.now();
    let unconnected = 0;
    const succeed = (state: 'given' | 'unconfirmed' = 'given'): void => {
      if (!scope.aborted) this.#set({ port, state });
      round.abort();
    };
    const attempt = async (count: number, isMalformed: boolean): Promise<void> => {
      const result = await this.#ask(isMalformed, scope);
      if (scope.aborted || result === undefined) return;
      // a server rejects a malformed request before it looks at the sender, so that shows no admission
      if (result !== 'unreachable' && !isMalformed && this.#response.state === 'unknown')
        this.#set({ port, state: 'awaited' });
      if (result === 'response' && isMalformed) this.#set({ ...this.#response, isServerUp: true });
      else if (result === 'response') succeed();
      else if (result === 'unconfirmed') succeed(result);
      else if (result === 'unreachable' && !isMalformed && count <= attemptsToConnect) {
        // no proxy could ask either, so the task may well work
        if (++unconnected === attemptsToConnect && this.#response.state !== 'overdue')
          this.#set({ port, state: 'unknown' });
      }
    };
    // a task that ignores its node would otherwise stay unproven until the node's request times out
    const hedge = async (): Promise<void> => {
      if ((await this.#relay('replacement')) === 'response') succeed();
    };
    for (let count = 1; !scope.aborted; count++) {
      const { state, isServerUp } = this.#response;
      if (state !== 'unknown' && clock.now() - since >= timeMs.overdue)
        this.#set({ ...this.#response, state: 'overdue' });
      background(attempt(count, false), log, 'task_hook_failed');
      if (count > 1) background(hedge(), log, 'task_hook_failed');
      if (count > 1 && state !== 'given' && state !== 'unconfirmed' && !isServerUp)
        background(attempt(count, true), log, 'task_hook_failed');
      const maxMs = state === 'awaited' && isServerUp ? ignoredAgainMs : repeats.maxMs;
      const ms = backoffMs({ ...repeats, maxMs }, count);
      await untilDone(scope, (own) =>
        Promise.race([this.#hurried.next(own), pause(clock, ms, own)]),
      );
    }
  }

  /**
   * Only a proxy's request shows what a visitor gets: the task may drop, ignore or reject other senders. But that request costs a
   * process, so the node's own one stands in for it between two confirmations.
   */
  async #ask(
    isMalformed: boolean,
    scope: AbortSignal,
  ): Promise<ProbeResult | 'unconfirmed' | undefined> {
    const { ask, clock } = this.#ports;
    const direct = await ask(this.probe, isMalformed, scope);
    const { result, at = 0 } = this.#proxySaw ?? {};
    const isConfirmed = result === 'response' && clock.now() - at < timeMs.confirm;
    if (scope.aborted || (direct === 'response' && isConfirmed)) return direct;
    const purpose = direct === 'response' ? 'confirmation' : 'replacement';
    const relayed = await this.#relay(isMalformed ? 'malformed' : purpose);
    if (relayed !== 'unsent') return relayed;
    // a 403 says no more about the application than a dropped connection
    if (direct !== 'response') return direct === 'forbidden' ? 'unreachable' : direct;
    // the absence of a proxy undoes neither a silence nor a confirmation
    if (this.#proxySaw?.result === 'silence') return undefined;
    return isMalformed || this.#response.state === 'given' ? direct : 'unconfirmed';
  }

  #relay(purpose: Purpose): Promise<RelayResult> {
    return entryIn(this.#relayed, purpose, async () => {
      const [at, isMalformed] = [this.#ports.clock.now(), purpose === 'malformed'];
      const result = await this.#ports.askThroughProxy(this.probe.port, isMalformed);
      this.#relayed.delete(purpose);
      const isNews = !isMalformed && at >= (this.#proxySaw?.at ?? -Infinity);
      if (isNews && result !== 'unsent') this.#proxySaw = { result, at };
      if (isNews && result === 'silence' && this.#response.state === 'unconfirmed')
        this.#set({ port: this.probe.port, state: 'awaited' });
      return result;
    });
  }

  #set(response: PortResponse): void {
    if (sameData(response, this.#response)) return;
    this.#response = response;
    this.#ports.onChange();
  }
}
