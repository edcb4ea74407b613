import { collectDefaultMetrics, Gauge, Histogram, Registry } from '@prometheus-io/client';
import { type GaugeInput, gauges } from './gauges.ts';
import type { MetricsPorts } from './ports.ts';

/** The upper bounds of the histogram buckets, in seconds. */
const buckets = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10];

export const timers = [
  {
    name: 'swarm_raft_transaction_latency_seconds',
    help: 'State log write latency',
    of: 'append',
    labelNames: [],
  },
  {
    name: 'natswarm_command_seconds',
    help: 'Latency of commands received by this manager',
    of: 'command',
    labelNames: [],
  },
  {
    name: 'natswarm_plan_seconds',
    help: "Time to compute and commit a reconciler's plan",
    of: 'plan',
    labelNames: ['reconciler'],
  },
] as const;

export interface MetricsText {
  readonly type: string;
  readonly text: string;
}

/** The metrics for Prometheus. Nothing is measured before the first request. */
export class Metrics {
  readonly #processRegistry = new Registry();

  constructor(stopwatches: MetricsPorts['stopwatches']) {
    collectDefaultMetrics({ register: this.#processRegistry });
    for (const { name, help, of, labelNames } of timers) {
      const registers = [this.#processRegistry];
      const histogram = new Histogram<string>({ name, help, buckets, labelNames, registers });
      const [label] = labelNames;
      stopwatches[of].watch((ms, kind) =>
        histogram.observe(label === undefined ? {} : { [label]: kind }, ms / 1_000),
      );
    }
  }

  /**
   * Returns the metrics text for one scrape.
   * @param isOpenMetrics whether to use OpenMetrics' format instead of Prometheus' own
   */
  async render(input: GaugeInput, isOpenMetrics: boolean): Promise<MetricsText> {
    const gaugeRegistry = new Registry();
    for (const [name, { help, of }] of Object.entries(gauges)) {
      const series = of(input);
      if (series.length === 0) continue;
      const labelNames = Object.keys(series[0]?.[1] ?? {});
      const gauge = new Gauge({ name, help, labelNames, registers: [gaugeRegistry] });
      for (const [value, labels = {}] of series) gauge.set(labels, value);
    }
    const all = Registry.merge([this.#processRegistry, gaugeRegistry]);
    if (isOpenMetrics) all.setContentType(Registry.OPENMETRICS_CONTENT_TYPE as never);
    return { type: all.contentType, text: await all.metrics() };
  }
}
