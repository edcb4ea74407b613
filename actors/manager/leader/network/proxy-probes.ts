import type { Bus } from '../../../../bus/ports.ts';
import { type ProbeAsk, probeReplyFrom } from '../../../../bus/probe-bodies.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { limits } from '../../../../domain/limits.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import { servingProxies } from '../../../../domain/proxy/checks.ts';
import { proxyAddressOf } from '../../../../domain/proxy/listeners.ts';
import { doubtfulProbes } from '../../../../domain/proxy/responses.ts';
import type { View } from '../../../../domain/store/view.ts';

/** The ports of a task that respond to a proxy, among those to which its own node cannot connect. Never rejects. */
export async function reachedByProxy(
  bus: Pick<Bus, 'request'>,
  view: View,
  task: Task,
): Promise<readonly number[]> {
  const service = view.service(task.serviceId);
  const probes = service ? doubtfulProbes(service, task) : [];
  const [proxy] = probes.length > 0 ? servingProxies(view) : [];
  if (proxy === undefined) return [];
  const asked = probes.map(async ({ port, scheme, host, path }) => {
    const url = `http://${proxyAddressOf(task)}:${port}${path}`;
    const ask: ProbeAsk = { taskId: proxy.id, url, route: { scheme, host } };
    const reply = await bus
      .request(subjects.node(proxy.nodeId, 'probe'), ask, limits.probeMs + 1_000)
      .then(probeReplyFrom, () => undefined);
    return reply?.ok ? [port] : [];
  });
  return (await Promise.all(asked)).flat();
}
