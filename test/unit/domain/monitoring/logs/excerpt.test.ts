import { spawnSync } from 'node:child_process';
import { expect, test } from '@jest/globals';
import { excerptOf } from '../../../../../domain/monitoring/logs/excerpt.ts';

const noise = Array.from({ length: 100 }, (_, i) => `request ${i}`);

test.each([
  ['(function f(n) { if (n) f(n - 1); throw new Error("no database") })(20)', 'Error: no database'],
  ['require("missing")', "Error: Cannot find module 'missing'"],
  ['throw new TypeError("outer", { cause: new Error("inner") })', 'TypeError: outer'],
  ['throw Object.assign(new Error("many fields"), Array(25).fill("x"))', 'Error: many fields'],
])('the excerpt begins with the message when Node.js runs %s', (script, message) => {
  const { stderr } = spawnSync(process.execPath, ['-e', script], { encoding: 'utf8' });
  const lines = [...noise, ...stderr.trimEnd().split('\n'), 'npm error code 1'];
  const excerpt = excerptOf(lines);
  expect(lines.slice(-10)).not.toContain(message);
  expect(excerpt[0]).toBe(message);
  expect(excerpt.slice(-10)).toEqual(lines.slice(-10));
  expect(excerpt.length).toBeLessThanOrEqual(21);
});

test('a stack trace long before the end is left out', () => {
  expect(excerptOf(['Error: old', '    at main', ...noise])).toEqual(noise.slice(-10));
});
