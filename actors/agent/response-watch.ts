import { entryIn } from '../../domain/maps.ts';
import type { PortResponse, ResponseProbe } from '../../domain/model/sockets.ts';
import { sameData } from '../../domain/same-data.ts';
import { backoffMs } from '../../lib/async.ts';
import { pause } from '../../lib/clock.ts';
import { background } from '../../lib/report.ts';
import { inScope } from '../../lib/scopes.ts';
import type { UplinkPorts } from './ports/agent.ts';
import type { ProbeResult, RoutedTask } from './ports/proxy.ts';

/** A port that responds is asked `every` ms. One that is silent for `overdue` ms is more than busy. */
const timeMs = { every: 60_000, overdue: 120_000 } as const;
/** Earlier requests stay open meanwhile: a slow application responds to the first one, and one that was not ready to a later one. */
const repeats = { firstMs: 2_000, maxMs: 30_000 } as const;
/** Only the first attempts count, because the queue of a server that never accepts fills up, and then drops connections too. */
const attemptsToConnect = 3;

interface ResponsePorts extends Pick<UplinkPorts, 'clock' | 'log'>, Pick<RoutedTask, 'ask'> {
  /** Never rejects; resolves with undefined if no proxy could send the request. */
  readonly askThroughProxy: (
    port: number,
    isMalformed: boolean,
  ) => Promise<ProbeResult | undefined>;
  readonly onChange: () => void;
}

/** Finds out whether one port of a routed task responds to requests, until it is stopped. */
export class ResponseWatch {
  readonly probe: ResponseProbe;
  readonly #ports: ResponsePorts;
  readonly #end = new AbortController();
  /** One request of each kind at a time, because the leader refuses a second one. */
  readonly #relayed = new Map<boolean, Promise<ProbeResult | undefined>>();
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
    const attempt = async (count: number, isMalformed: boolean): Promise<void> => {
      const result = await this.#ask(isMalformed, scope);
      if (scope.aborted || result === undefined) return;
      // a server rejects a malformed request before it looks at the sender, so that shows no admission
      if (result !== 'unreachable' && !isMalformed && this.#response.state === 'unknown')
        this.#set({ port, state: 'awaited' });
      if (result === 'response' && isMalformed) this.#set({ ...this.#response, isServerUp: true });
      else if (result === 'response') {
        this.#set({ port, state: 'given' });
        round.abort();
      } else if (result === 'unreachable' && !isMalformed && count <= attemptsToConnect) {
        // no proxy could ask either, so the task may well work
        if (++unconnected === attemptsToConnect && this.#response.state !== 'overdue')
          this.#set({ port, state: 'unknown' });
      }
    };
    for (let count = 1; !scope.aborted; count++) {
      const { state, isServerUp } = this.#response;
      if (state !== 'unknown' && clock.now() - since >= timeMs.overdue)
        this.#set({ ...this.#response, state: 'overdue' });
      background(attempt(count, false), log, 'task_hook_failed');
      if (count > 1 && state !== 'given' && !isServerUp)
        background(attempt(count, true), log, 'task_hook_failed');
      await pause(clock, backoffMs(repeats, count), scope);
    }
  }

  /** The task's firewall or server may admit only the proxy, and may begin to do so at any time. */
  async #ask(isMalformed: boolean, scope: AbortSignal): Promise<ProbeResult | undefined> {
    const { ask, askThroughProxy } = this.#ports;
    const direct = await ask(this.probe, isMalformed, scope);
    if (direct === 'response' || scope.aborted) return direct;
    const relayed = entryIn(this.#relayed, isMalformed, () =>
      askThroughProxy(this.probe.port, isMalformed).finally(() =>
        this.#relayed.delete(isMalformed),
      ),
    );
    // a 403 says no more about the application than a dropped connection
    return (await relayed) ?? (direct === 'forbidden' ? 'unreachable' : direct);
  }

  #set(response: PortResponse): void {
    if (sameData(response, this.#response)) return;
    this.#response = response;
    this.#ports.onChange();
  }
}
