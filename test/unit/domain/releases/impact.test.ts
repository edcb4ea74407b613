import { expect, test } from '@jest/globals';
import type { ApiDomain } from '../../../../domain/model/api-domain.ts';
import type { Release } from '../../../../domain/model/release.ts';
import { stackLabel } from '../../../../domain/spec/labels/stack.ts';
import { impactLines } from '../../../../domain/releases/impact.ts';
import { patchOf } from '../../../../domain/store/changes.ts';
import type { Store } from '../../../../domain/store/store.ts';
import { range } from '../../../support/tier.ts';
import {
  type GivenService,
  type GivenTask,
  now,
  running,
  storeWith,
  task,
  webIn,
} from './stored-service.ts';

const labels = { [stackLabel]: 'shop', 'natswarm.http.host': 'a.test' };
const shop = (tasks: readonly GivenTask[], given: GivenService = {}): Store =>
  storeWith(tasks, { labels, desired: 2, ...given });

function impactOn(store: Store, siteStatus?: string, fields: Partial<Release> = {}): string {
  const release = { stack: 'shop', meta: { createdAt: now - 1_000 }, ...fields } as Release;
  const site = { ID: 'a.test', Routes: [{ Service: 'web', Path: '/', Status: siteStatus }] };
  const domains = (siteStatus ? [site] : []) as unknown as ApiDomain[];
  return impactLines(store, release, domains, now).join('\n');
}

const old = running(99, { image: 'old' });

test.each([
  ['Down: web (0/2 running) and https://a.test/', [task('starting', 2, 1)], 'pending'],
  ['Still on the previous version: web (1/2 running) and https://a.test/', [old], 'ok'],
  ['On both versions: web (2/2 running) and https://a.test/', [old, running(9, { slot: 2 })], 'ok'],
  ['Failing: https://a.test/\nRunning: web (1/2 running)', [running(9)], 'error'],
  ['Unknown: https://a.test/\nRunning: web (1/2 running)', [running(9)], 'unchecked'],
  [
    'Unknown: web (its node is down) and https://a.test/',
    [{ ...old, isStranded: true as const }],
    'ok',
  ],
])('a failed release reports %j', (lines, tasks, siteStatus) => {
  expect(impactOn(shop(tasks), siteStatus)).toBe(lines);
});

test.each([
  ['a deploy', 'Still on the previous version', {}],
  ['a rollback', 'Running', { restores: 1 }],
])('after %s, a service whose rollback has completed is "%s"', (_, heading, release) => {
  const store = shop([running(9)], { update: 'rollback_completed' });
  expect(impactOn(store, undefined, release)).toContain(`${heading}: web`);
});

test('a service is unknown during the grace period of its node', () => {
  expect(impactOn(shop([running(99)], { node: 'down' }))).toBe('Unknown: web (its node is down)');
});

test('a new registry login does not make a task one of the previous version', () => {
  const store = shop([running(99)]);
  const { spec } = webIn(store);
  const ContainerSpec = {
    ...spec.TaskTemplate.ContainerSpec,
    PullOptions: { RegistryAuth: 'new' },
  };
  const fields = { spec: { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } } };
  store.apply({ index: store.index + 1, at: now, changes: [patchOf('service', 'web', fields)] });
  expect(impactOn(store)).toBe('Running: web (1/2 running)');
});

test('a large stack is summarized', () => {
  const store = shop([]);
  const changes = range(0, 99).map((n) => {
    const spec = { ...webIn(store).spec, Name: `web${n}` };
    return { op: 'put', kind: 'service', object: { id: `s${n}`, spec, specVersion: 1 } } as const;
  });
  store.apply({ index: store.index + 1, at: now, changes });
  expect(impactOn(store)).toMatch(/^Down: .* and 91 more$/);
});
