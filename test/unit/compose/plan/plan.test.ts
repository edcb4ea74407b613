import { expect, test } from '@jest/globals';
import { changesBetween } from '../../../../api/view/release.ts';
import { planRow } from '../../../../compose/plan/plan.ts';
import { serviceChange } from '../../../../compose/plan/service-change.ts';
import type { ContentChange } from '../../../../domain/model/dependency.ts';
import type { StackContent } from '../../../../domain/model/release.ts';
import type { ServiceSpec } from '../../../../domain/model/spec.ts';
import { convertServiceSpec } from '../../../../domain/spec/service.ts';

const spec = (task: object = {}, rest: object = {}): ServiceSpec => {
  const TaskTemplate = { ContainerSpec: { Image: 'x:1' }, ...task };
  return convertServiceSpec(
    { Name: 'web', TaskTemplate, ...rest },
    { apiVersion: '', newName: () => '' },
  );
};

const withContainer = (fields: object): ServiceSpec =>
  spec({ ContainerSpec: { Image: 'x:1', ...fields } });

test.each<[string, ServiceSpec, ServiceSpec, object | undefined]>([
  ['nothing', spec(), spec(), undefined],
  [
    'labels',
    spec({}, { Labels: { a: '1' } }),
    spec(),
    { effect: 'its tasks keep running', fields: ['Labels.a is removed'] },
  ],
  [
    'the image',
    spec(),
    spec({ ContainerSpec: { Image: 'x:2' } }),
    {
      effect: 'its tasks are replaced',
      fields: ['TaskTemplate.ContainerSpec.Image: "x:1" → "x:2"'],
    },
  ],
  [
    'placement',
    spec(),
    spec({ Placement: { Constraints: ['node.role==worker'] } }),
    { effect: 'tasks on nodes that no longer fit are replaced' },
  ],
  [
    'ports',
    spec(),
    spec({}, { EndpointSpec: { Ports: [{ TargetPort: 80 }] } }),
    { effect: 'its tasks are replaced' },
  ],
  [
    'a job',
    spec({}, { Mode: { GlobalJob: {} } }),
    spec({}, { Mode: { GlobalJob: {} }, Labels: { a: '1' } }),
    { effect: 'the job runs again' },
  ],
  [
    'variables, whose values are nobody’s business',
    spec({ ContainerSpec: { Image: 'x:1', Env: ['A=1', 'B=1', 'C'] } }),
    spec({ ContainerSpec: { Image: 'x:1', Env: ['B=2', 'C', 'D=x=y'] } }),
    {
      fields: [
        'TaskTemplate.ContainerSpec.Env.A is removed',
        'TaskTemplate.ContainerSpec.Env.B changes',
        'TaskTemplate.ContainerSpec.Env.D is new',
      ],
    },
  ],
])('a deploy that changes %s', (_what, before, after, told) => {
  if (told === undefined) expect(serviceChange(before, after)).toBeUndefined();
  else expect(serviceChange(before, after)).toMatchObject(told);
});

test.each<[string, (text: string) => ServiceSpec]>([
  ['an argument', (text) => withContainer({ Args: ['--requirepass', text] })],
  ['the entrypoint', (text) => withContainer({ Command: [text] })],
  ['a health check', (text) => withContainer({ Healthcheck: { Test: ['CMD-SHELL', text] } })],
  ['a container label', (text) => withContainer({ Labels: { auth: text } })],
  ['a service label', (text) => spec({}, { Labels: { auth: text } })],
  ['a dump command', (text) => spec({}, { Labels: { 'natswarm.backup.command': text } })],
  ['a log option', (text) => spec({ LogDriver: { Name: 'splunk', Options: { token: text } } })],
  [
    'a volume’s driver option',
    (text) => {
      const VolumeOptions = { DriverConfig: { Options: { o: `password=${text}` } } };
      return withContainer({
        Mounts: [{ Type: 'volume', Source: 'a', Target: '/a', VolumeOptions }],
      });
    },
  ],
])('a dry run masks %s that is added, changed or removed, as release diff does', (_what, of) => {
  const contentOf = (one: ServiceSpec): StackContent => ({
    services: [{ id: 'web', spec: one }],
    files: [],
    networks: [],
  });
  for (const [before, after] of [
    [spec(), of('hush1')],
    [of('hush1'), of('hush2')],
    [of('hush2'), spec()],
  ] as const) {
    const fields = serviceChange(before, after)?.fields;
    expect(fields).toEqual([expect.stringMatching(/ (is new|changes|is removed)$/)]);
    expect(String(fields)).not.toContain('hush');
    expect(changesBetween(contentOf(before), contentOf(after))[0]?.Details).toEqual(fields);
  }
});

test('long values are cut, and do nothing to a terminal', () => {
  const Labels = { 'natswarm.a': `\u009b${'x'.repeat(1_000)}` };
  const change = serviceChange(spec(), spec({}, { Labels }));
  expect(change?.fields[0]).toMatch(/^Labels\.natswarm\.a: none → "\ufffdx{58}…$/);
});

test('a name server that is no address is refused, but for a service that has it already', () => {
  const body = spec({
    ContainerSpec: { Image: 'x:1', DNSConfig: { Nameservers: ['ns.example'] } },
  });
  const markOf = (found: ServiceSpec) =>
    planRow(
      { noun: 'service', verb: 'update', word: 'web', body, apiVersion: '1.51' },
      { Spec: found },
      new Map(),
    )?.mark;
  expect(markOf(spec())).toBe('!');
  expect(markOf(body)).toBeUndefined();
  expect(markOf({ ...body, Labels: { a: '1' } })).toBe('~');
});

test.each([
  [1, 'stop-first', 'rollback', 300e9, true],
  [2, 'stop-first', 'rollback', 300e9, false],
  [1, 'start-first', 'rollback', 300e9, false],
  [1, 'stop-first', 'pause', 300e9, false],
  [1, 'stop-first', 'rollback', 30e9, false],
])(
  'advice for %d replicas, %s, %s and a start period of %d ns: %s',
  (Replicas, Order, FailureAction, StartPeriod, isAdvised) => {
    const body = spec(
      { ContainerSpec: { Image: 'x:1', Healthcheck: { Test: ['CMD', 'true'], StartPeriod } } },
      { Mode: { Replicated: { Replicas } }, UpdateConfig: { Order, FailureAction } },
    );
    for (const verb of ['create', 'update'] as const) {
      const step = { noun: 'service', verb, word: 'web', body, apiVersion: '1.51' } as const;
      const details = planRow(step, { Spec: spec() }, new Map())?.details;
      expect(/start_period.*start-first/.test(String(details))).toBe(isAdvised);
    }
  },
);

test('another build of a local image is shown by its short ID', () => {
  const built = (digit: string): ServiceSpec => {
    const LocalImages = [{ platform: 'linux/amd64', key: digit, id: `sha256:${digit.repeat(64)}` }];
    return {
      ...spec(),
      TaskTemplate: { ContainerSpec: { Image: 'x:1', LocalImages }, ForceUpdate: 0 },
    };
  };
  expect(serviceChange(built('a'), built('b'))?.fields).toEqual([
    'TaskTemplate.ContainerSpec.ImageID: "aaaaaaaaaaaa" → "bbbbbbbbbbbb"',
  ]);
});

test.each<[ContentChange | undefined, string | undefined, string | undefined]>([
  ['unchanged', undefined, undefined],
  ['changed', '~', '!'],
  ['kept', undefined, '!'],
  [undefined, '?', '?'],
])('a secret that is %s has the mark %s, and %s for docker stack deploy', (change, ...marks) => {
  const body = { Name: 'key', Data: btoa('hush') };
  const step = { noun: 'secret', verb: 'update', word: 'key', body, apiVersion: '1.51' } as const;
  const secrets = new Map(change && [['key', change]]);
  const rows = [true, false].map((renewsContents) =>
    planRow(step, { Spec: { Name: 'key' } }, new Map(), { renewsContents, secrets }),
  );
  expect(rows.map((row) => row?.mark)).toEqual(marks);
});

test('a secret with a driver has no content that could be unknown', () => {
  const body = { Name: 'key', Driver: { Name: 'vault' } };
  const step = { noun: 'secret', verb: 'update', word: 'key', body, apiVersion: '1.51' } as const;
  expect(planRow(step, { Spec: { Name: 'key' } }, new Map())).toBeUndefined();
});
