import { describe, expect, test } from '@jest/globals';
import {
  discordBody,
  type Envelope,
  ntfyBody,
  slackBody,
} from '../../../../../domain/monitoring/alerts/formats.ts';
import { destinationIn } from '../../../../../domain/monitoring/alert-targets/target.ts';
import { AlertTracker } from '../../../../../domain/monitoring/alerts/tracker.ts';
import { lackOf } from '../../../../../domain/model/engine-disk.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import {
  tenantsOf,
  unmovableData,
  volumesOn,
} from '../../../../../domain/maintenance/dependents.ts';
import type { Alert } from '../../../../../domain/model/alerting.ts';
import { Scheduler } from '../../../../../domain/orchestration/scheduler/schedule.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { withForcedRun } from '../../../../../domain/volumes/backups/backup-job.ts';
import { RecoveryWorld, volume } from '../../volumes/recovery/world.ts';

/** The open alerts after each period, in minutes. */
function watch(world: RecoveryWorld): (minutes: number) => readonly Alert[] {
  const tracker = new AlertTracker();
  let open: readonly Alert[] = [];
  return (minutes) => {
    for (let i = 0; i <= minutes * 12; i++) {
      const { now } = world.ctx;
      open = tracker.next(world.store, problems({ view: world.store }, now), open, now, false);
      world.later(5_000);
    }
    return open;
  };
}

describe('targets', () => {
  test.each([
    ['https://hooks.slack.com/services/T/B/x\n', 'slack'],
    ['\uFEFFhttps://discord.com/api/webhooks/1/x?thread_id=2\r\n', 'discord'],
    ['# ops\nexport URL="https://ntfy.sh/ops"\nTOKEN=tk_1', 'ntfy'],
    ['https://discord.com.example.org/\nSIGNING_KEY=0123456789abcdef', 'webhook'],
    [
      'URL=smtps://a:b@mail.example.org\nFROM=a@example.org\nTO=b@example.org, c@example.org',
      'smtp',
    ],
  ])('%j is of the type %s', (text, type) => {
    expect(destinationIn(text).type).toBe(type);
  });

  test.each([
    ['hunter2', 'must be a URL'],
    ['PASSWORD=hunter2', 'line 1'],
    ['file:///hunter2', 'must begin with http'],
    ['https://example.org/hunter2', 'SIGNING_KEY'],
    ['https://hunter2@ntfy.sh/', 'topic'],
    ['smtp://hunter2\nFROM=a@b\nTO=a@b\rBcc:c@d', 'the secret'],
  ])('%j is refused without being quoted', (text, error) => {
    expect(() => destinationIn(text)).toThrow(error);
    expect(() => destinationIn(text)).not.toThrow('hunter2');
  });

  test('their number is bounded, and their secret can be neither removed nor spoiled', () => {
    const world = new RecoveryWorld();
    const spec = { Name: 'url', Data: btoa('https://ntfy.sh/a') };
    const secret = world.run('secret.create', { spec }) as object;
    const add = (id: string) => world.run('alert.add', { id, secret: 'url' });
    expect(() => add('a\nb')).toThrow('name of a target');
    for (let i = 0; i < limits.alertTargetsMax; i++) add(`t${i}`);
    expect(() => add('more')).toThrow('at most');
    expect(() => world.run('secret.remove', secret)).toThrow('alert rm t0');
    expect(() => world.run('secret.renew', { spec: { ...spec, Data: btoa('x') } })).toThrow('URL');
  });
});

describe('messages', () => {
  const text = `<!channel> @everyone \`\`\`[a](https://example.org) ${'😀'.repeat(500)}`;
  const alert = {
    id: 'a',
    kind: 'node-down',
    title: text.slice(0, 199),
    text,
    next: 'natswarm doctor',
    since: 0,
    subjects: [],
    effects: [],
  } as const;
  const message: Envelope = {
    id: 'm',
    status: 'firing',
    at: 0,
    swarm: { id: 's', name: 'shop' },
    alerts: Array<Alert>(5).fill(alert),
  };

  test('Slack gets plain text within its limit', () => {
    const body = slackBody(message) as {
      text: string;
      blocks: [{ text: { type: string; text: string } }];
    };
    expect([/[<>]/.test(body.text), body.blocks[0].text.type]).toEqual([false, 'plain_text']);
    expect(body.blocks[0].text.text.length).toBeLessThanOrEqual(3_000);
  });

  test('Discord gets one code block within its limit, with every command and no mentions', () => {
    const { content, ...rest } = discordBody(message) as { content: string };
    expect([content.match(/`+/g), content.match(/Next: natswarm doctor/g)?.length]).toEqual([
      ['```', '```'],
      5,
    ]);
    expect(content.length).toBeLessThanOrEqual(2_000);
    expect(rest).toMatchObject({ allowed_mentions: { parse: [] } });
  });

  test('ntfy gets at most 4,096 bytes', () => {
    expect(Buffer.byteLength(JSON.stringify(ntfyBody(message, 'ops')))).toBeLessThanOrEqual(4_096);
  });
});

describe('alerts', () => {
  test('a failed backup has no output of its task, and only a successful run resolves it', () => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('data')], 'n1', { Mode: { Replicated: { Replicas: 0 } } });
    world.enable();
    const job = world.named('data-backup');
    const { ContainerSpec } = job.spec.TaskTemplate;
    const Labels = { ...ContainerSpec.Labels, 'natswarm.backup': 'dump' };
    const spec = { ...job.spec.TaskTemplate, ContainerSpec: { ...ContainerSpec, Labels } };
    world.task(job, 'failed', { desired: 'shutdown', spec }, 'dump: card 4111');
    const after = watch(world);
    expect(after(0.5)).toEqual([]);
    const open = after(1);
    expect(open).toMatchObject([{ kind: 'backup-failed', next: 'natswarm recovery status' }]);
    expect(JSON.stringify(open)).not.toContain('4111');
    world.run('home.backup', { id: 'data' });
    const { id, status } = world.task(world.named('data-backup'), 'running');
    expect(after(5)).toEqual(open);
    world.apply([
      { op: 'patch', kind: 'task', id, fields: { status: { ...status, state: 'complete' } } },
    ]);
    expect(after(1)).toEqual([]);
  });

  test('a backup is reported when its retry has failed too', () => {
    const world = new RecoveryWorld();
    world.serve('db', [volume('data')], 'n1', { Mode: { Replicated: { Replicas: 0 } } });
    world.enable();
    const job = world.named('data-backup');
    const after = watch(world);
    world.task(job, 'failed', { desired: 'shutdown' });
    world.task(job, 'ready');
    expect(after(1)).toEqual([]);
    world.task(job, 'failed', { desired: 'shutdown' }, 'https://a:b@s3.example/x?sig=c is full');
    expect(after(0.6)).toMatchObject([
      {
        title: 'data-backup has failed twice',
        text: expect.stringContaining('https://s3.example/x is full'),
      },
    ]);
  });

  test.each([
    ['running', 0],
    ['failed', 1],
  ] as const)('a restart loop whose update is %s leaves %i alerts', (state, count) => {
    const world = new RecoveryWorld();
    const id = world.serve('web', []);
    for (let i = 0; i < 3; i++) world.task(world.service(id), 'failed', { desired: 'shutdown' });
    const next = world.task(world.service(id), 'ready', { desired: 'ready' });
    const after = watch(world);
    expect(after(2)).toMatchObject([{ kind: 'tasks-failing' }]);
    world.apply([{ op: 'delete', kind: 'task', id: next.id }]);
    world.update(id, withForcedRun(world.service(id).spec));
    world.task(world.service(id), state, { nodeId: 'n1', runningAt: world.ctx.now });
    const loops = (minutes: number) =>
      after(minutes).filter(({ kind }) => kind === 'tasks-failing');
    expect([loops(0.8).length, loops(1).length]).toEqual([1, count]);
  });

  test('a new service that has exited for good gets no time to start', () => {
    const world = new RecoveryWorld();
    world.task(world.service(world.serve('web', [])), 'failed', { desired: 'shutdown' });
    expect(watch(world)(2)).toMatchObject([{ kind: 'service-short' }]);
  });

  test('a deploy may take a quarter of an hour to start', () => {
    const world = new RecoveryWorld();
    world.task(world.service(world.serve('web', [])), 'preparing');
    const after = watch(world);
    expect([after(14), after(2)]).toMatchObject([[], [{ kind: 'service-short' }]]);
  });

  test('their number is bounded', () => {
    const world = new RecoveryWorld();
    for (let i = 0; i < 60; i++) {
      const id = world.serve(`job${i}`, [], 'n1', { Mode: { ReplicatedJob: {} } });
      world.task(world.service(id), 'failed', { desired: 'shutdown' });
    }
    const after = watch(world);
    expect(after(2)).toHaveLength(40);
    // the failed jobs leave room for outages
    for (let i = 0; i < 60; i++)
      world.task(world.service(world.serve(`web${i}`, [])), 'failed', { desired: 'shutdown' });
    expect(after(2)).toHaveLength(limits.alertsOpenMax);
  });
});

describe('disks', () => {
  const disk = { size: 100e9, free: 50e9, inodes: 1_000, freeInodes: 500 };

  test.each([
    [{ free: 9e9 }, false, 'disk space'],
    [{ free: 11e9 }, false, undefined],
    [{ free: 11e9 }, true, 'disk space'],
    [{ size: 2e12, free: 30e9 }, false, undefined],
    [{ freeInodes: 40 }, false, 'inodes'],
    [{ inodes: 0, freeInodes: 0 }, false, undefined],
  ])('%j, low before: %s', (fields, wasLow, lack) => {
    expect(lackOf({ ...disk, ...fields }, wasLow)).toBe(lack);
  });

  test('a low disk names its largest consumers, and gets only tasks that fit nowhere else', () => {
    const world = new RecoveryWorld();
    const lowDisk = { ...disk, free: 1e9, since: 1, usage: { images: 2e9, logs: 9e9, volumes: 1 } };
    world.apply([patchNode('n1', { lowDisk })]);
    expect(problems({ view: world.store }, 1)[0]?.why).toMatch(
      /Largest: container logs, 8.4 GiB .*; images, 1.9 GiB \(.*\)\.$/,
    );
    const nodesOf = (Name: string, Constraints: string[]): readonly string[] => {
      const service = world.service(
        world.create({
          Name,
          TaskTemplate: { ContainerSpec: { Image: 'x' }, Placement: { Constraints } },
        }),
      );
      const tasks = [1, 2, 3, 4].map((slot) =>
        world.task(service, 'pending', { nodeId: '', slot }),
      );
      world.apply(new Scheduler(world.store).pass(world.store, world.ctx).changes);
      return tasks.map(({ id }) => world.store.task(id)?.nodeId ?? '').sort();
    };
    expect(nodesOf('any', [])).toEqual(['n2', 'n2', 'n3', 'n3']);
    expect(nodesOf('here', ['node.id==n1'])).toEqual(['n1', 'n1', 'n1', 'n1']);
  });
});

test('the dependents of a node', () => {
  const world = new RecoveryWorld();
  const confined = { ContainerSpec: { Image: 'x' }, Placement: { Constraints: ['node.id==n1'] } };
  for (const id of [
    world.serve('db', [volume('data')]),
    world.serve('web', [{ Type: 'bind', Source: '/srv/files', Target: '/files' }]),
    world.create({ Name: 'here', TaskTemplate: confined }),
  ])
    world.task(world.service(id), 'running', { nodeId: 'n1' });
  world.create({ Name: 'drained', TaskTemplate: confined });
  expect(tenantsOf(world.store, 'n1').map(({ kind }) => kind)).toEqual([
    'pinned',
    'stateless',
    'confined',
    'confined',
  ]);
  expect(volumesOn(world.store, 'n1')).toEqual(['data']);
  world.serve('idle', [{ Type: 'bind', Source: '/srv/idle', Target: '/idle' }]);
  const present = new Map([
    ['data', false],
    ['plain', false],
    ['nfs', true],
  ]);
  expect(unmovableData(world.store, 'n1', present).map(({ name }) => name)).toEqual([
    '/srv/files',
    '/srv/idle',
    'plain',
  ]);
});
