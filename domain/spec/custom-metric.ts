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
  text.split('\n').flatMap((line) => sampleValueIn(line, metric) ?? []);

/** Returns the value in a line such as `requests{path="/"} 12 1700000000`, or undefined if the line is not a sample of this metric. */
function sampleValueIn(line: string, metric: string): string | undefined {
  if (!line.startsWith(metric)) return undefined;
  const afterName = line.slice(metric.length);
  const isWholeName = /^[\s{]/.test(afterName);
  if (!isWholeName) return undefined;
  // Label values may contain any character, so the labels end at the last brace. A timestamp may follow the value.
  const afterLabels = afterName.slice(afterName.lastIndexOf('}') + 1);
  const [value = ''] = afterLabels.trim().split(/\s+/);
  return value;
}
