import { expect, test } from '@jest/globals';
import { followedMax, Tracer } from '../../../lib/tracer.ts';

/** A source that keeps the spans which have ended, as `name < origin`. */
function traced() {
  const ended: string[] = [];
  const clock = { ms: 0 };
  let spans = 0;
  const tracer = new Tracer();
  tracer.use({
    now: () => clock.ms,
    begin(name, origin) {
      const traceparent = `${name}-${++spans}`;
      const end = (error?: Error): void =>
        void ended.push(`${name} < ${origin}${error === undefined ? '' : `: ${error.message}`}`);
      return { traceparent, end };
    },
  });
  return { tracer, ended, clock };
}

test('without a source there are no spans, and nothing is remembered', async () => {
  const tracer = new Tracer();
  tracer.follow('web', 'a');
  expect(tracer.originOf('web')).toBeUndefined();
  expect(tracer.begin('plan', 'a')).toBeUndefined();
  const unread = (): never => {
    throw new Error('objects were listed');
  };
  expect(tracer.continue('plan', unread)).toEqual([]);
  expect(await tracer.run('plan', 'a', {}, (traceparent) => Promise.resolve(traceparent))).toBe(
    undefined,
  );
});

test('work of no trace has no span; other work has one, also if it fails', async () => {
  const { tracer, ended } = traced();
  expect(await tracer.run('plan', undefined, {}, async (traceparent) => traceparent)).toBe(
    undefined,
  );
  expect(await tracer.run('plan', 'a', {}, async (traceparent) => traceparent)).toBe('plan-1');
  await expect(
    tracer.run('pull', 'a', {}, () => Promise.reject(new Error('no such image'))),
  ).rejects.toThrow('no such image');
  expect(ended).toEqual(['plan < a', 'pull < a: no such image']);
});

test('objects of one trace share a span, and what happens to them next follows from it', () => {
  const { tracer, ended } = traced();
  for (const id of ['web.1', 'web.2']) tracer.follow(id, 'a');
  tracer.follow('db.1', 'b');
  const spans = tracer.continue('schedule', () => ['web.1', 'other', 'db.1', 'web.2']);
  for (const span of spans) span.end();
  expect(ended).toEqual(['schedule < a', 'schedule < b']);
  expect(['web.1', 'web.2', 'db.1', 'other'].map((id) => tracer.originOf(id))).toEqual([
    'schedule-1',
    'schedule-1',
    'schedule-2',
    undefined,
  ]);
});

test('an object leaves its trace after ten minutes, or when too many came after it', () => {
  const { tracer, clock } = traced();
  tracer.follow('web', 'a');
  clock.ms = 599_999;
  expect(tracer.originOf('web')).toBe('a');
  clock.ms = 600_000;
  expect(tracer.originOf('web')).toBeUndefined();
  tracer.follow('first', 'a');
  for (let n = 1; n < followedMax; n++) tracer.follow(`task ${n}`, 'a');
  expect(tracer.originOf('first')).toBe('a');
  for (let n = 0; n < 10 * followedMax; n++) tracer.follow(`later ${n}`, 'a');
  expect(tracer.originOf('first')).toBeUndefined();
  expect(tracer.originOf(`later ${9 * followedMax - 1}`)).toBeUndefined();
  expect(tracer.originOf(`later ${10 * followedMax - 1}`)).toBe('a');
});
