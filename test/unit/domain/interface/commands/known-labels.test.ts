import { expect, test } from '@jest/globals';
import { nextRun } from '../../../../../actors/manager/leader/next-run.ts';
import { clusterDefaults } from '../../../../../domain/spec/cluster.ts';
import { scheduleOf } from '../../../../../domain/spec/labels/schedule.ts';
import { updateWindowsOf } from '../../../../../domain/spec/labels/window.ts';
import { body, faultOf } from '../../spec/helpers.ts';
import { nodeDraft, World } from './helpers.ts';

const world = (): World => {
  const made = new World();
  made.ctx = { ...made.ctx, nextRun };
  return made;
};
const job = { ReplicatedJob: {} };
const labelled = (Labels: object, container: object = {}, more: object = {}) =>
  body({ Labels: container }, {}, { Labels, ...more });

test.each([
  ['natswarm.shedule', 'unknown label natswarm.shedule; did you mean natswarm.schedule?'],
  ['natswarm.schedule.timezon', 'did you mean natswarm.schedule.timezone?'],
  ['Natswarm.Schedule', 'did you mean natswarm.schedule?'],
  ['natswam.schedule', 'did you mean natswarm.schedule?'],
  ['natswarm-schedule', 'did you mean natswarm.schedule?'],
  ['natswarm.schedule ', 'did you mean natswarm.schedule?'],
  ['natswarm.x', 'unknown label natswarm.x; there are: natswarm.schedule, '],
  ['natswarm.privileged', '--container-label'],
  ['natswarm.nodes.max', "label natswarm.nodes.max is the cluster's: natswarm swarm label"],
])('a new service with the label "%s" is refused', (name, text) => {
  const spec = labelled({ [name]: '0 3 * * *' }, {}, { Mode: job });
  expect(faultOf(() => world().create(spec))).toContain(text);
});

test('so is one whose containers have a label that is wrong, or the service’s', () => {
  const of = (name: string): string =>
    faultOf(() => world().create(labelled({}, { [name]: '@daily' }, { Mode: job })));
  expect(of('natswarm.device')).toContain('did you mean natswarm.devices?');
  expect(of('natswarm.outage.grace')).toMatch(/the service's: --label.*; or the cluster's/);
  expect(of('natswarm.schedule')).toContain("label natswarm.schedule is the service's: --label");
});

test.each<[string, string, 'service' | 'container']>([
  ['natswarm.outage.grace', 'soon', 'service'],
  ['natswarm.quorum', 'a b', 'service'],
  ['natswarm.update.check', 'nowhere', 'service'],
  ['natswarm.volumes', 'some', 'service'],
  ['natswarm.restart', 'never', 'service'],
  ['natswarm.backup', 'magic', 'container'],
  ['natswarm.publish.bind-ports', 'x', 'service'],
  ['natswarm.directories', '/unmounted', 'service'],
  ['natswarm.publish.bind-host-ports', 'x', 'container'],
  ['natswarm.tmpfs', 'relative', 'container'],
  ['natswarm.secrets.env', '=', 'container'],
  ['natswarm.scale.max', 'many', 'service'],
  ['natswarm.client.allow', 'everything', 'service'],
])('the value of %s=%s is refused, in a new service and in an update', (name, value, of) => {
  const w = world();
  const spec = of === 'service' ? labelled({ [name]: value }) : labelled({}, { [name]: value });
  const refusal = faultOf(() => w.create(spec));
  expect(refusal).toMatch(new RegExp(`^InvalidArgument: (label ${name}|the method of a backup)`));
  const id = w.create(labelled({}));
  expect(faultOf(() => w.update(id, spec))).toBe(refusal);
});

test('labels of others are theirs', () => {
  const labels = { 'com.docker.stack.namespace': 's', natswarm: 'x', schedule: 'y', toString: 'z' };
  expect(() => world().create(labelled(labels, labels))).not.toThrow();
});

test('a service that has such a label already keeps it, and can be updated', () => {
  const w = world();
  const id = w.create(labelled({}));
  const { spec } = w.service(id);
  const fields = { spec: { ...spec, Labels: { 'natswarm.old': '1' } } };
  w.apply([{ op: 'patch', kind: 'service', id, fields }]);
  w.update(id, labelled({ 'natswarm.old': '2' }));
  w.update(id, labelled({}));
  // back to the version before
  w.update(id, labelled({ 'natswarm.old': '2' }));
  expect(w.service(id).spec.Labels).toEqual({ 'natswarm.old': '2' });
  expect(faultOf(() => w.update(id, labelled({ 'natswarm.new': '1' })))).toContain('unknown label');
});

test('the cluster and networks have none but theirs', () => {
  const w = world();
  const update = (Labels: object): unknown =>
    w.run('cluster.update', {
      version: w.cluster().meta.version,
      spec: { ...clusterDefaults, Labels },
    });
  expect(faultOf(() => update({ 'natswarm.node.max': '5' }))).toContain('mean natswarm.nodes.max?');
  const spec = { Name: 'n', Labels: { 'natswarm.x': '' } };
  expect(faultOf(() => w.run('network.create', { spec }))).toContain(
    'unknown label natswarm.x: a network has none that begin with natswarm',
  );
});

test('a node keeps what it has, and gets no other', () => {
  const w = new World({
    op: 'put',
    kind: 'node',
    object: nodeDraft('n9', {
      spec: { Labels: { 'natswarm.old': '1' }, Role: 'worker', Availability: 'active' },
      role: 'worker',
    }),
  } as never);
  const update = (Labels: object): unknown =>
    w.run('node.update', {
      id: 'n9',
      version: w.store.node('n9')?.meta.version,
      spec: { Labels, Role: 'worker', Availability: 'active' },
    });
  update({ 'natswarm.old': '2', zone: 'a' });
  expect(faultOf(() => update({ 'natswarm.zones': 'a' }))).toContain(
    'unknown label natswarm.zones; did you mean natswarm.zone?',
  );
});

test.each(['@daily', ' @hourly ', ' 0 3 * * * ', '0 3 * * mon-fri\n', 'Never', '*/5 * * * *'])(
  'a job is run at "%s"',
  (pattern) => {
    const w = world();
    const labels = {
      'natswarm.schedule': pattern,
      'natswarm.schedule.timezone': ' Europe/Berlin ',
      'natswarm.schedule.overlap': 'Skip ',
    };
    const { spec } = w.service(w.create(labelled(labels, {}, { Mode: job })));
    expect(scheduleOf(spec)).toMatchObject({ timezone: 'Europe/Berlin', overlap: 'skip' });
  },
);

test.each([
  ['90m', 90],
  ['1h30m', 90],
  [' 90 m ', 90],
  ['1.5 hours', 90],
  ['3H', 180],
])('an update window is open for "%s"', (duration, minutes) => {
  const w = world();
  const labels = {
    'natswarm.update-window': '@daily',
    'natswarm.update-window.duration': duration,
  };
  const { spec } = w.service(w.create(labelled(labels)));
  expect(updateWindowsOf(spec.Labels)?.durationMs).toBe(minutes * 60_000);
});
