import { entryIn } from '../../domain/maps.ts';
import type { PortResponse, ResponseProbe } from '../../domain/model/sockets.ts';
import { askAgainMs } from '../../domain/proxy/responses.ts';
import { sameData } from '../../domain/same-data.ts';
import { backoffMs } from '../../lib/async.ts';
import { pause } from '../../lib/clock.ts';
import { background } from '../../lib/report.ts';
import { inScope } from '../../lib/scopes.ts';
import type { UplinkPorts } from './ports/agent.ts';
import type { ProbeResult, RoutedTask } from './ports/proxy.ts';

/** A port that responds is asked `every` ms, and through a proxy after `confirm` ms. One that is silent for `overdue` ms is more than busy. */
const timeMs = { every: 60_000, confirm: 290_000, overdue: 120_000 } as const;
/** Earlier requests stay open meanwhile: a slow application responds to the first one, and one that was not ready to a later one. */
const repeats = { firstMs: 2_000, maxMs: 30_000 } as const;
/** Only the first attempts count, because the queue of a server that never accepts fills up, and then drops connections too. */
const attemptsToConnect = 3;

/** `impossible`: no proxy is able to ask. `postponed`: one may be soon, for example after an election. */
export type RelayResult = 'response' | 'silence' | 'impossible' | 'postponed';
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
    for (; !signal.aborted; await pause(this.#ports.clock, timeMs.every, signal)) {
      const round = new AbortController();
      await inScope([signal, round.signal], (scope) => this.#untilResponse(round, scope));
    }
  }

  stop(): void {
    this.#end.abort();
  }

  async #untilResponse(round: AbortController, scope: AbortSignal): Promise<void> {
    const { clock, log } = this.#ports;
    const [{ port }, since] = [this.probe, clock.now()];
    let unconnected = 0;
    const succeed = (): void => {
      if (!scope.aborted) this.#set({ port, state: 'given' });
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
      if (count > 1 && state !== 'given' && !isServerUp)
        background(attempt(count, true), log, 'task_hook_failed');
      const isIgnored = state === 'awaited' && isServerUp;
      const maxMs = isIgnored ? askAgainMs.every : repeats.maxMs;
      await pause(clock, backoffMs({ ...repeats, maxMs }, count), scope);
    }
  }

  /**
   * Only a proxy's request shows what a visitor gets: the task may drop, ignore or reject other senders. But that request costs a
   * process, so the node's own one stands in for it between two confirmations.
   */
  async #ask(isMalformed: boolean, scope: AbortSignal): Promise<ProbeResult | undefined> {
    const { ask, clock } = this.#ports;
    const direct = await ask(this.probe, isMalformed, scope);
    const { result, at = 0 } = this.#proxySaw ?? {};
    const isConfirmed = result === 'response' && clock.now() - at < timeMs.confirm;
    if (scope.aborted || (direct === 'response' && (isMalformed || isConfirmed))) return direct;
    const purpose = direct === 'response' ? 'confirmation' : 'replacement';
    const relayed = await this.#relay(isMalformed ? 'malformed' : purpose);
    if (relayed === 'response' || relayed === 'silence') return relayed;
    // a 403 says no more about the application than a dropped connection
    if (direct !== 'response') return direct === 'forbidden' ? 'unreachable' : direct;
    // a brief absence of the proxy neither passes a new task nor fails a working one, and no absence undoes a silence
    const mayCount = relayed === 'impossible' || this.#response.state === 'given';
    return mayCount && this.#proxySaw?.result !== 'silence' ? direct : undefined;
  }

  #relay(purpose: Purpose): Promise<RelayResult> {
    return entryIn(this.#relayed, purpose, async () => {
      const [at, isMalformed] = [this.#ports.clock.now(), purpose === 'malformed'];
      const result = await this.#ports.askThroughProxy(this.probe.port, isMalformed);
      this.#relayed.delete(purpose);
      const isNews = !isMalformed && at >= (this.#proxySaw?.at ?? -Infinity);
      if (isNews && (result === 'response' || result === 'silence'))
        this.#proxySaw = { result, at };
      return result;
    });
  }

  #set(response: PortResponse): void {
    if (sameData(response, this.#response)) return;
    this.#response = response;
    this.#ports.onChange();
  }
}
