import { builtVersion } from '../../domain/common/version.ts';
import type { Deps, Routes } from '../call.ts';
import type { GaugeInput } from '../metrics/gauges.ts';
import type { Metrics, MetricsText } from '../metrics/metrics.ts';
import type { MetricsPorts } from '../metrics/ports.ts';
import { countState } from '../metrics/state.ts';

/** How long a metrics response is cached, ms. This limits the load on a manager. */
const freshMs = 1_000;

export function metricsRoutes({ swarm, identity, wallNow }: Deps, ports: MetricsPorts): Routes {
  let metrics: Promise<Metrics> | undefined;
  // loaded with the first request, because most nodes never get one
  const load = (): Promise<Metrics> =>
    (metrics ??= import('../metrics/metrics.ts').then(
      (module) => new module.Metrics(ports.stopwatches),
    ));
  const responses = new Map<
    boolean,
    { readonly at: number; readonly response: Promise<MetricsText> }
  >();
  const cachedResponse = (isOpenMetrics: boolean): Promise<MetricsText> => {
    const last = responses.get(isOpenMetrics);
    if (last !== undefined && Math.abs(wallNow() - last.at) < freshMs) return last.response;
    const response = Promise.all([load(), gaugeInput(swarm, ports, wallNow())]).then(
      ([of, input]) => of.render(input, isOpenMetrics),
    );
    responses.set(isOpenMetrics, { at: wallNow(), response });
    return response;
  };
  return {
    'GET /metrics': async ({ req, res }) => {
      const isOpenMetrics = req.headers.accept?.includes('application/openmetrics-text') === true;
      const { type, text } = await cachedResponse(isOpenMetrics);
      res.writeHead(200, { ...identity.headers, 'Content-Type': type }).end(text);
      return undefined;
    },
  };
}

async function gaugeInput(
  swarm: Deps['swarm'],
  { node }: MetricsPorts,
  now: number,
): Promise<GaugeInput> {
  const local = swarm.local();
  const input = { local, version: builtVersion, nodeMetrics: await node() };
  if (!local.manager) return input;
  const leader = swarm.leaderId();
  const manager = { hasLeader: leader !== '', isLeader: leader === local.nodeId };
  // Without a leader, a read would only wait, and the response would be too late.
  const view = manager.hasLeader ? await swarm.read().catch(() => undefined) : undefined;
  if (view === undefined) return { ...input, manager };
  const { index } = view;
  const state = {
    index,
    clusterId: view.cluster()?.id ?? '',
    ...countState(view, now, input.nodeMetrics),
  };
  return { ...input, manager, state };
}
