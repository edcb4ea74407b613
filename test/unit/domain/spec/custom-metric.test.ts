import { expect, test } from '@jest/globals';
import { metricValueIn } from '../../../../domain/spec/custom-metric.ts';

test.each([
  ['42', 42],
  [' 0.5\n', 0.5],
  ['1e3', 1_000],
  ['', undefined],
  ['-1', undefined],
  ['NaN', undefined],
  ['1e999', undefined],
  ['0x10', undefined],
  ['{"load": 4}', undefined],
])('the answer %j means %p', (text, figure) => {
  expect(metricValueIn(text, undefined)).toBe(figure);
});

test('samples of a metric add up, whatever their labels', () => {
  const text = `# HELP busy Requests in flight.
# TYPE busy gauge
busy{path="/a b}",code="200"} 3
busy{path="/c"} 4.5 1700000000000
busy_total 100
other 1
`;
  expect(metricValueIn(text, 'busy')).toBe(7.5);
  expect(metricValueIn(text, 'other')).toBe(1);
  expect(metricValueIn(text, 'missing')).toBeUndefined();
  expect(metricValueIn('busy +Inf\n', 'busy')).toBeUndefined();
});

test('a long response that is not a number is rejected without blocking the daemon', () => {
  const text = `${'1'.repeat(60_000)}x`;
  const before = process.cpuUsage();
  expect(metricValueIn(text, undefined)).toBeUndefined();
  expect(metricValueIn(`busy ${text}`, 'busy')).toBeUndefined();
  expect(process.cpuUsage(before).user / 1_000).toBeLessThan(1_000);
});
