import { describe, expect, test } from '@jest/globals';
import {
  type Demand,
  demandOf,
  planScale,
  replicasFor,
  scaleEveryMs,
  withDemand,
} from '../../../../../domain/orchestration/planners/autoscale.ts';
import { serviceReasons } from '../../../../../domain/orchestration/planners/reasons.ts';
import { checkScaleLabels, scaleRuleOf } from '../../../../../domain/spec/labels/scale.ts';
import { randomOf, seconds, World } from './world.ts';

const labels = {
  'natswarm.scale.min': '2',
  'natswarm.scale.max': '20',
  'natswarm.scale.cpu': '70%',
};
const halfCore = { Resources: { Reservations: { NanoCPUs: 0.5 * seconds } } };
const rule = { min: 2, max: 20, targets: [{ measure: 'cpu', share: 0.7, reserved: 0.5 }] } as const;

/** Lets tasks share a load for a time, and returns the number of tasks after each look. */
function run(
  load: (ms: number) => number,
  {
    minutes,
    start = 2,
    reports = () => true,
  }: { minutes: number; start?: number; reports?: (ms: number) => boolean },
): readonly number[] {
  const counts: number[] = [];
  let demands: readonly Demand[] = [];
  let count = start;
  for (let now = 0; now < minutes * 60_000; now += scaleEveryMs) {
    // a task cannot use more than the two cores of its node
    const cpu = Math.min(2, load(now) / count);
    const usages = Array.from({ length: count }, () =>
      reports(now) ? { cpu, memory: 0 } : undefined,
    );
    const next = demandOf(rule, usages, now);
    if (next !== undefined) demands = withDemand(demands, next);
    count = replicasFor(count, rule, demands, now);
    counts.push(count);
  }
  return counts;
}
const turns = (counts: readonly number[]): number => {
  const steps = counts.slice(1).map((count, i) => Math.sign(count - (counts[i] ?? 0)));
  const changes = steps.filter((step) => step !== 0);
  return changes.filter((step, i) => i > 0 && step !== changes[i - 1]).length;
};

describe('a service that scales by its load', () => {
  test('grows within a minute, and by at most its double at once', () => {
    const counts = run(() => 3.5, { minutes: 3 });
    expect(counts.slice(0, 3)).toEqual([2, 2, 2]);
    expect([...new Set(counts.slice(0, 6))]).toEqual([2, 6, 10]);
    expect(counts.at(-1)).toBe(10);
  });

  test('shrinks after five quiet minutes, not before', () => {
    const counts = run((ms) => (ms < 60_000 ? 3.5 : 0.7), { minutes: 10, start: 10 });
    expect(counts[Math.floor(5.5 * 6)]).toBe(10);
    expect(counts.at(-1)).toBe(2);
  });

  test('stays within its bounds, whatever nodes report', () => {
    expect(Math.max(...run(() => 1e9, { minutes: 5 }))).toBe(20);
    expect(Math.min(...run(() => 0, { minutes: 10, start: 20 }))).toBe(2);
  });

  test('stays as it is while its tasks are silent', () => {
    expect(new Set(run(() => 3, { minutes: 20, start: 7, reports: () => false }))).toEqual(
      new Set([7]),
    );
    const counts = run(() => 0.1, { minutes: 20, start: 7, reports: (ms) => ms < 120_000 });
    expect(new Set(counts)).toEqual(new Set([7]));
  });

  test.each(Array.from({ length: 40 }, (_, seed) => seed))(
    'does not flap under swinging, jumping and noisy loads: seed %i',
    (seed) => {
      const random = randomOf(seed);
      const [base, swing, noise] = [1 + random() * 4, random() * 2, random() * 0.3];
      const periodMs = 60_000 * (1 + random() * 10);
      const load = (ms: number): number =>
        Math.max(
          0,
          base + swing * Math.sin((2 * Math.PI * ms) / periodMs) + noise * (random() - 0.5),
        );
      const counts = run(load, { minutes: 60, reports: () => random() > 0.05 });
      expect(Math.min(...counts)).toBeGreaterThanOrEqual(2);
      expect(Math.max(...counts)).toBeLessThanOrEqual(20);
      // one turn up and one down a period, and none faster than it may shrink
      expect(turns(counts)).toBeLessThanOrEqual(Math.min(2 * (3_600_000 / periodMs) + 1, 24));
    },
  );
});

describe('the own figure of a service', () => {
  const ruleOf = (url: string, more: Record<string, string> = {}) => {
    const Labels = {
      'natswarm.scale.max': '9',
      'natswarm.scale.url': url,
      'natswarm.scale.target': '10',
      ...more,
    };
    const spec = { Labels, Mode: { Replicated: { Replicas: 1 } }, TaskTemplate: halfCore };
    const found = scaleRuleOf(spec as unknown as Parameters<typeof scaleRuleOf>[0]);
    if (found === undefined) throw new Error('no rule');
    return found;
  };
  const usage = (load?: number, cpu = 0) => ({
    cpu,
    memory: 0,
    ...(load !== undefined && { load }),
  });

  test('is what each task has, or what all have together', () => {
    const ofTasks = ruleOf('http://:80/load');
    expect(demandOf(ofTasks, [usage(30), usage(25)], 0)).toMatchObject({ least: 5, most: 6 });
    expect(demandOf(ofTasks, [usage(30), undefined], 0)).toMatchObject({ least: 3, most: 4 });
    const ofService = ruleOf('http://queue/length');
    const demand = demandOf(ofService, [usage(55), undefined, usage(55), usage()], 0);
    expect(demand).toMatchObject({ least: 5, most: 6, used: 5.5 / 4 });
  });

  test('that is not heard of lets a service grow by another measure, but not shrink', () => {
    const both = ruleOf('http://:80/load', { 'natswarm.scale.cpu': '50%' });
    expect(demandOf(both, [usage(undefined, 1)], 0)).toMatchObject({ least: 4, most: Infinity });
    expect(demandOf(both, [usage(10, 0.1)], 0)).toMatchObject({ least: 1, most: 1 });
    expect(demandOf(ruleOf('http://:80/load'), [usage()], 0)).toBeUndefined();
    expect(
      replicasFor(
        5,
        both,
        [{ at: 0, least: 1, most: Infinity, target: rule.targets[0], used: 0 }],
        1,
      ),
    ).toBe(5);
  });
});

describe('the plan', () => {
  function build(more: object = {}) {
    const world = new World(2);
    world.create('web', {
      Labels: labels,
      Mode: { Replicated: { Replicas: 2 } },
      task: halfCore,
      ...more,
    });
    world.settle();
    const demands = Array.from(
      { length: 5 },
      (_, n): Demand => ({
        at: world.now - 40_000 + n * scaleEveryMs,
        least: 5,
        most: 5,
        target: rule.targets[0],
        used: 1.68,
      }),
    );
    const plan = () => planScale(world.store, 'web', demands, world.now);
    return { world, plan };
  }

  test('changes the number of tasks and nothing else, and says why', () => {
    const { world, plan } = build();
    const before = world.service('web');
    world.apply(plan());
    const { spec, specVersion } = world.service('web');
    expect(spec).toEqual({ ...before.spec, Mode: { Replicated: { Replicas: 5 } } });
    expect(specVersion).toBe(before.specVersion);
    expect(serviceReasons(world.store, 'web', world.now)).toContainEqual({
      kind: 'scaled-by-load',
      scaling: {
        at: 1_000_000,
        from: 2,
        to: 5,
        measure: 'cpu',
        used: expect.closeTo(1.68),
        share: 0.7,
      },
    });
    world.settle();
    expect(world.tasks('web')).toHaveLength(5);
    expect(world.tasks('web').map((task) => task.specVersion)).toEqual([1, 1, 1, 1, 1]);
  });

  test('waits for updates, and for tasks that do not run', () => {
    const { world, plan } = build();
    const updateStatus = { state: 'updating', message: '', startedAt: 0 } as const;
    const set = (fields: object): void =>
      world.apply([{ op: 'patch', kind: 'service', id: 'web', fields }]);
    set({ updateStatus });
    expect(plan()).toEqual([]);
    set({ updateStatus: undefined });
    expect(plan()).toHaveLength(1);
    const [task] = world.tasks('web');
    if (task !== undefined) world.report(task, 'failed');
    expect(plan()).toEqual([]);
  });

  test('leaves a service that was scaled to 0', () => {
    const { plan } = build({ Mode: { Replicated: { Replicas: 0 } } });
    expect(plan()).toEqual([]);
  });
});

describe('the labels', () => {
  const specOf = (Labels: Record<string, string>, more: object = {}) =>
    ({
      Labels,
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: halfCore,
      ...more,
    }) as unknown as Parameters<typeof checkScaleLabels>[0];

  test('make a rule', () => {
    expect(() => checkScaleLabels(specOf(labels))).not.toThrow();
    expect(scaleRuleOf(specOf(labels))).toEqual(rule);
    expect(() => checkScaleLabels(specOf({}))).not.toThrow();
    expect(scaleRuleOf(specOf({}))).toBeUndefined();
  });

  test.each([
    [{ 'natswarm.scale.max': '' }, 'natswarm.scale.max must be a number from 1 to 100000'],
    [{ 'natswarm.scale.min': '-1' }, 'natswarm.scale.min must be a number from 0 to 100000'],
    [{ 'natswarm.scale.min': '21' }, 'natswarm.scale.min must not be above natswarm.scale.max'],
    [
      { 'natswarm.scale.cpu': '0%' },
      'natswarm.scale.cpu must be a percentage from 1 to 1000, such as 70%',
    ],
    [{ 'natswarm.scale.cpu': '70 % or so' }, 'natswarm.scale.cpu must be a percentage'],
    [
      { 'natswarm.scale.memory': '80' },
      "natswarm.scale.memory is a percentage of the task's reservation: set --reserve-memory",
    ],
  ])('%j is refused', (change, text) => {
    expect(() => checkScaleLabels(specOf({ ...labels, ...change }))).toThrow(text);
  });

  test('need each other, and a replicated service', () => {
    const { 'natswarm.scale.max': max, ...rest } = labels;
    expect(() => checkScaleLabels(specOf(rest))).toThrow('needs the label natswarm.scale.max');
    expect(() => checkScaleLabels(specOf({ 'natswarm.scale.max': max }))).toThrow(
      'label natswarm.scale.max needs natswarm.scale.connections, natswarm.scale.cpu, natswarm.scale.memory or natswarm.scale.target',
    );
    expect(() => checkScaleLabels(specOf(labels, { Mode: { Global: {} } }))).toThrow(
      'is for services in mode replicated',
    );
  });

  test.each([
    [{ url: 'ftp://a/' }, 'natswarm.scale.url must be a URL such as'],
    [{ url: 'http://:80/' }, 'natswarm.scale.url needs the label natswarm.scale.target'],
    [{ url: 'http://:80/', target: '0' }, 'natswarm.scale.target must be a number above 0'],
    [{ url: 'http://:80/', target: '5', metric: 'a b' }, 'must be the name of a metric'],
    [{ target: 'many' }, 'natswarm.scale.target must be a number above 0'],
    [{ target: '5', metric: 'a' }, 'natswarm.scale.metric needs the label natswarm.scale.url'],
  ])('of the own figure %j are refused', (own, text) => {
    const given = Object.entries({ max: '9', ...own });
    const Labels = Object.fromEntries(given.map(([k, value]) => [`natswarm.scale.${k}`, value]));
    expect(() => checkScaleLabels(specOf(Labels))).toThrow(text);
  });

  const port = { EndpointSpec: { Ports: [{ PublishMode: 'ingress' }] } };
  const own = (more: Record<string, string>) =>
    Object.fromEntries(Object.entries(more).map(([k, value]) => [`natswarm.scale.${k}`, value]));

  test('for connections need a place where they are counted', () => {
    const check = (Labels: Record<string, string>, more: object) => () =>
      checkScaleLabels(specOf(own({ max: '9', ...Labels }), more));
    expect(check({ connections: '50' }, port)).not.toThrow();
    expect(check({ min: '0' }, port)).not.toThrow();
    const on = { TaskTemplate: { Networks: [{ Target: 'back' }] } };
    expect(check({ min: '0' }, on)).not.toThrow();
    const alone = specOf(own({ min: '0' }), port);
    expect(() => checkScaleLabels(alone)).not.toThrow();
    expect(scaleRuleOf(alone)).toEqual({ min: 0, max: 1, targets: [] });
    const text = 'requires a published port or a virtual IP';
    expect(check({ min: '0' }, { ...on, EndpointSpec: { Mode: 'dnsrr' } })).toThrow(text);
    expect(check({ connections: '50' }, {})).toThrow(`label natswarm.scale.connections ${text}`);
    expect(check({ min: '0' }, {})).toThrow(`label natswarm.scale.min=0 ${text}`);
  });

  test.each([
    [{ connections: '0' }, 'natswarm.scale.connections must be a number from 1 to 100000'],
    [{ connections: '50%' }, 'natswarm.scale.connections must be a number'],
    [{ connections: '5', idle: '10m' }, 'natswarm.scale.idle needs natswarm.scale.min=0'],
    [
      { min: '0', idle: '29s' },
      'natswarm.scale.idle must be a duration from 30s to 30d, such as 10m',
    ],
    [{ min: '0', idle: 'soon' }, 'natswarm.scale.idle must be a duration'],
  ])('for connections %j are refused', (labels, text) => {
    expect(() => checkScaleLabels(specOf(own({ max: '9', ...labels }), port))).toThrow(text);
  });
});
