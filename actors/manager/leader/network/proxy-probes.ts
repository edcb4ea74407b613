import type { Bus } from '../../../../bus/ports.ts';
import { type ProbeAsk, probeReplyFrom } from '../../../../bus/probe-bodies.ts';
import type { RelayRequest } from '../../../../bus/proxy-bodies.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { Fault } from '../../../../domain/errors.ts';
import { limits } from '../../../../domain/limits.ts';
import { expectsProbingProxy, probingProxies } from '../../../../domain/proxy/checks.ts';
import { proxyAddressOf } from '../../../../domain/proxy/listeners.ts';
import { probesOf } from '../../../../domain/proxy/responses.ts';
import { taskOn } from '../../../../domain/store/lookups.ts';
import type { View } from '../../../../domain/store/view.ts';

/** For one port, whatever its node sends. An agent needs no more. */
const openMax = 3;

/** Has a proxy send the probe of a routed task. A node chooses only among the routed ports of its own tasks. */
export class ProxyProbes {
  readonly #bus: Pick<Bus, 'request'>;
  /** The number of running probes, by task and port. */
  readonly #open = new Map<string, number>();

  constructor(bus: Pick<Bus, 'request'>) {
    this.#bus = bus;
  }

  /** Has no result if no proxy is able to ask. Rejects if a later request may succeed. */
  async relay(
    view: View,
    nodeId: string,
    { taskId, port, isMalformed }: RelayRequest,
    now: number,
  ): Promise<{ readonly isSilent?: boolean }> {
    const task = taskOn(view, nodeId, taskId);
    const service = view.service(task.serviceId);
    const probe = service && probesOf(service, task).find((one) => one.port === port);
    const address = proxyAddressOf(task);
    if (!probe || !address) throw new Fault('NotFound', `no route uses port ${port} of the task`);
    const proxies = probingProxies(view);
    const proxy = proxies.find((one) => one.nodeId === nodeId) ?? proxies[0];
    if (!expectsProbingProxy(view, now)) return {};
    if (proxy === undefined) throw new Fault('Unavailable', 'the proxy is starting');
    const key = `${taskId} ${port}`;
    const open = this.#open.get(key) ?? 0;
    if (open >= openMax) throw new Fault('ResourceExhausted', 'earlier probes are still running');
    this.#open.set(key, open + 1);
    const { scheme, host, path } = probe;
    const url = `http://${address}:${port}${path}`;
    const ask: ProbeAsk = { taskId: proxy.id, url, route: { scheme, host, isMalformed } };
    const reply = await this.#bus
      .request(subjects.node(proxy.nodeId, 'probe'), ask, limits.routeProbeMs + 2_000)
      .then(probeReplyFrom)
      .finally(() => this.#close(key));
    return reply?.ok ? { isSilent: reply.isSilent === true } : {};
  }

  #close(key: string): void {
    const left = (this.#open.get(key) ?? 1) - 1;
    if (left > 0) this.#open.set(key, left);
    else this.#open.delete(key);
  }
}
