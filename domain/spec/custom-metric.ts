const number = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;

/**
 * Parses a service's custom autoscaling metric from an HTTP response: a plain number, or the sum of a metric's samples in Prometheus'
 * text format. Returns undefined if there is no value, or if it is negative.
 */
export function metricValueIn(text: string, metric: string | undefined): number | undefined {
  const samples = metric === undefined ? [text.trim()] : samplesOf(text, metric);
  if (samples.length === 0 || !samples.every((sample) => number.test(sample))) return undefined;
  const sum = samples.reduce((total, sample) => total + Number(sample), 0);
  return isMetricValue(sum) ? sum : undefined;
}

export const isMetricValue = (value: unknown): value is number =>
  Number.isFinite(value) && Number(value) >= 0;

const samplesOf = (text: string, metric: string): readonly string[] =>
  text.split('\n').flatMap((line) => {
    if (!line.startsWith(metric)) return [];
    const rest = line.slice(metric.length);
    if (!/^[\s{]/.test(rest)) return [];
    // labels may contain anything; a time may follow the value
    const [value = ''] = rest
      .slice(rest.lastIndexOf('}') + 1)
      .trim()
      .split(/\s+/);
    return [value];
  });
