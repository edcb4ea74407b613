import type { Bus } from '../../../../bus/ports.ts';
import { type ProbeAsk, probeReplyFrom } from '../../../../bus/probe-bodies.ts';
import type { RelayRequest } from '../../../../bus/proxy-bodies.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { Fault } from '../../../../domain/errors.ts';
import { limits } from '../../../../domain/limits.ts';
import { probingProxies } from '../../../../domain/proxy/checks.ts';
import { proxyAddressOf } from '../../../../domain/proxy/listeners.ts';
import { probesOf } from '../../../../domain/proxy/responses.ts';
import { taskOn } from '../../../../domain/store/lookups.ts';
import type { View } from '../../../../domain/store/view.ts';

/** Has a proxy ask the tasks that turn their own node away. A node chooses only among the routed ports of its own tasks. */
export class ProxyProbes {
  readonly #bus: Pick<Bus, 'request'>;
  /** At most two for each port, whatever its node sends. */
  readonly #open = new Set<string>();

  constructor(bus: Pick<Bus, 'request'>) {
    this.#bus = bus;
  }

  /** Rejects if the task could not be asked. */
  async relay(
    view: View,
    nodeId: string,
    { taskId, port, isMalformed }: RelayRequest,
  ): Promise<{ readonly isSilent: boolean }> {
    const task = taskOn(view, nodeId, taskId);
    const service = view.service(task.serviceId);
    const probe = service && probesOf(service, task).find((one) => one.port === port);
    const address = proxyAddressOf(task);
    if (!probe || !address) throw new Fault('NotFound', `no route uses port ${port} of the task`);
    const proxies = probingProxies(view);
    const proxy = proxies.find((one) => one.nodeId === nodeId) ?? proxies[0];
    if (proxy === undefined) throw new Fault('Unavailable', 'no proxy is running');
    const key = `${taskId} ${port} ${isMalformed}`;
    if (this.#open.has(key)) throw new Fault('ResourceExhausted', 'the probe is still running');
    this.#open.add(key);
    const { scheme, host, path } = probe;
    const url = `http://${address}:${port}${path}`;
    const ask: ProbeAsk = { taskId: proxy.id, url, route: { scheme, host, isMalformed } };
    const reply = await this.#bus
      .request(subjects.node(proxy.nodeId, 'probe'), ask, limits.routeProbeMs + 2_000)
      .then(probeReplyFrom)
      .finally(() => this.#open.delete(key));
    if (!reply?.ok) throw new Fault('Unavailable', 'the proxy could not send the probe');
    return { isSilent: reply.isSilent === true };
  }
}
