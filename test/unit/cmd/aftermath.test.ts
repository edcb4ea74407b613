import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import type { Deps } from '../../../api/call.ts';
import { serviceStatusHandlers } from '../../../api/operations/service-status.ts';
import { socketHost } from '../../../client/daemon-request.ts';
import { aftermathOf } from '../../../cmd/release/aftermath.ts';
import { failureReport } from '../../../compose/submit/failure.ts';
import { StackApi } from '../../../compose/stack-api.ts';
import { definitionOf } from '../../../domain/interface/operations/mod.ts';
import type { ReleaseView } from '../../../sdk/release.ts';
import { service, Shop } from '../domain/releases/world.ts';

type Responses = Readonly<Record<string, unknown>>;

/** Serves these responses by path, and an error for every other path. */
async function against<T>(responses: Responses, run: (api: StackApi) => Promise<T>): Promise<T> {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-aftermath-'));
  const server = createServer(({ url = '' }, response) => {
    const body = responses[url.split('?')[0] ?? ''];
    response.writeHead(body ? 200 : 500).end(JSON.stringify(body ?? { message: 'no leader' }));
  });
  await once(server.listen(join(dir, 'sock')), 'listening');
  try {
    return await run(new StackApi(socketHost(join(dir, 'sock')), 'shop'));
  } finally {
    server.close();
    rmSync(dir, { recursive: true });
  }
}

const CreatedAt = '2026-01-01T00:00:00Z';
const failed: ReleaseView = {
  ID: 'r',
  Number: 3,
  Outcome: 'failed',
  Author: '',
  CreatedAt,
  Images: {},
  Progress: [],
};
const ending = async (responses: Responses, release: Partial<ReleaseView> = {}): Promise<string> =>
  (await against(responses, (api) => aftermathOf(api, { ...failed, ...release }))).join('\n');

const web = {
  ID: 'web',
  ServiceStatus: { DesiredTasks: 2 },
  Spec: {
    Name: 'web',
    Labels: { 'natswarm.http.host': 'a.test' },
    Mode: { Replicated: { Replicas: 2 } },
    TaskTemplate: { ContainerSpec: { Image: 'new' } },
  },
};
const task = (Image: string, status: object = {}): object => ({
  ID: 't',
  ServiceID: 'web',
  Slot: 1,
  CreatedAt,
  Spec: { ContainerSpec: { Image } },
  Status: { State: 'running', ...status },
});
const healthPath = definitionOf('service.health').http?.route.split(' ')[1] ?? '';

/** Returns the manager's response about a stack whose first release has failed. */
function healthOf(image: string): unknown {
  const shop = new Shop();
  const { id: release } = shop.deploy([service('web', image)]);
  const swarm = { read: async () => shop.store, leaderClockOffsetMs: () => 0 };
  const deps = { swarm, wallNow: () => shop.world.now } as unknown as Deps;
  const request = { stack: 'shop', release };
  return serviceStatusHandlers['service.health']?.(deps, request, { by: 'test' }, 'http');
}

test('a failed release ends with the state that the manager reports', async () => {
  expect(await ending({ [healthPath]: await healthOf('broken') })).toContain(
    'Current state of shop:\n  Down: shop_web (0/1 running)\n',
  );
});

test('a stack without services is reported as such', async () => {
  const health = { Services: [], Impact: [] };
  expect(await ending({ [healthPath]: health })).toContain('Stack shop has no services now.');
});

test('nothing is claimed about a swarm that does not respond', async () => {
  expect(await ending({})).toMatch(/^.* is unknown: no leader\n.*"natswarm release ls shop".*$/);
});

test.each([
  ['a failed deploy', {}, 'rollback shop"'],
  ['a failed rollback to the last good release', { Restores: 2 }, 'rollback shop 1"'],
  ['a failed rollback to an older release', { Restores: 1 }, 'rollback shop 2"'],
  ['a partial automatic rollback', { Undone: { Steps: [], Errors: ['x'] } }, 'rollback shop 2"'],
  ['a first release', { Number: 1 }, '"natswarm deploy"'],
])('%s ends with the command to run', async (_, release, command) => {
  const Releases = [2, 1].map((Number) => ({ ID: failed.ID, Number, Outcome: 'succeeded' }));
  const history = [{ ID: 'shop', Drift: [], Releases }];
  expect(await ending({ '/natswarm/releases': history }, release)).toContain(command);
});

test('an unchanged deploy that fails shows the state, and advises no rollback', async () => {
  const Releases = [3, 2].map((Number) => ({ ID: `r${Number}`, Number, Outcome: 'succeeded' }));
  const text = await ending({
    '/natswarm/releases': [{ ID: 'shop', Current: 3, Drift: [], Releases }],
    [healthPath]: await healthOf('broken'),
  });
  expect(text).toBe('Current state of shop:\n  Down: shop_web (0/1 running)');
});

describe('a release that has failed only for excused services', () => {
  const Failure = { What: 'failed', Services: [{ Name: 'api', Text: '' }], Excused: true };
  const responses = (own: object) => {
    const Releases = [
      { ...failed, ...own },
      { ID: 'r2', Number: 2, Outcome: 'succeeded' },
    ];
    return { '/natswarm/releases': [{ ID: 'shop', Current: 3, Drift: [], Releases }] };
  };

  test('says that its changes were kept, and advises no rollback', async () => {
    const text = await ending(responses({ Failure }), { Failure });
    expect(text).toMatch(/changes were kept: .* api/);
    expect(text).not.toContain('rollback');
  });

  test('advises a rollback if the version of such a service never ran well', async () => {
    const own = { Failure: { ...Failure, Unproven: true } };
    expect(await ending(responses(own), own)).toMatch(/were kept[^]*rollback shop"/);
  });

  test('is not blamed after a later deploy with a wrong tag', async () => {
    const mistyped = { ID: 'r4', Number: 4, Unapplied: true };
    expect(await ending(responses({ Failure }), mistyped)).not.toContain('Release 3');
  });
});

function healthReport(outputs: readonly unknown[]): Promise<string> {
  const Log = outputs.map((Output) => ({ ExitCode: 1, Output }));
  const status = { State: 'failed', Reason: 'unhealthy', ContainerStatus: { ContainerID: 'own' } };
  const State = { Health: { FailingStreak: Log.length, Log } };
  const responses = {
    '/services': [web],
    '/tasks': [task('new', status)],
    '/containers/web.1/json': { State, Config: { Healthcheck: { Retries: 1 } } },
  };
  return against(responses, (api) =>
    failureReport(api, 'failed', [['web', { state: 'failed', text: '' }]]),
  );
}

test('the quoted health check is the one that stopped the task', async () => {
  expect(await healthReport(['no database', 'stopping'])).toContain(':\n  no database\n');
});

test('health check output is bounded, and cannot control the terminal', async () => {
  const report = await healthReport([`\u001b[2J${'x'.repeat(2_000)}\n`.repeat(100)]);
  expect(report.match(/^ {2}x{500}$/gm)).toHaveLength(10);
  expect(report).not.toContain('\u001b');
});

test('malformed health check output is not quoted', async () => {
  expect(await healthReport([{}])).not.toContain('exit code');
});
