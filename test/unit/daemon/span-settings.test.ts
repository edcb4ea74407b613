import { afterEach, expect, test } from '@jest/globals';
import { batchingFromEnv, samplerFromEnv } from '../../../daemon/span-settings.ts';

afterEach(() => {
  for (const name of Object.keys(process.env))
    if (name.startsWith('OTEL_')) Reflect.deleteProperty(process.env, name);
});

test.each([
  ['', '', 'ParentBased{root=AlwaysOnSampler,'],
  ['unknown', '', 'ParentBased{root=AlwaysOnSampler,'],
  ['always_off', '', 'AlwaysOffSampler'],
  ['parentbased_always_off', '', 'ParentBased{root=AlwaysOffSampler,'],
  ['traceidratio', '0.25', 'TraceIdRatioBased{0.25}'],
  ['traceidratio', '-1', 'TraceIdRatioBased{1}'],
  ['traceidratio', 'half', 'TraceIdRatioBased{1}'],
  ['parentbased_traceidratio', '0.1', 'ParentBased{root=TraceIdRatioBased{0.1},'],
])('the sampler "%s" with the argument "%s" is %s', (name, argument, expected) => {
  Object.assign(process.env, { OTEL_TRACES_SAMPLER: name, OTEL_TRACES_SAMPLER_ARG: argument });
  expect(samplerFromEnv().toString().slice(0, expected.length)).toBe(expected);
});

test('a variable changes one setting of the batches, and the others keep their defaults', () => {
  process.env['OTEL_BSP_MAX_QUEUE_SIZE'] = '4096';
  expect(batchingFromEnv()).toMatchObject({ maxQueueSize: 4_096, scheduledDelayMillis: 5_000 });
});
