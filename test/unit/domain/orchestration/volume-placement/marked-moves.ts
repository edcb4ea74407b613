// A swarm of three nodes for the tests of the marks that moves leave, with the real commands and reconcilers on simulated disks. The
// disks' oracle fails each test in which a pinned task starts on other data than its user has chosen.

import { expect } from '@jest/globals';
import type { Task } from '../../../../../domain/model/objects.ts';
import { type VolumeHome } from '../../../../../domain/model/volume-home.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import type { Change } from '../../../../../domain/store/changes.ts';
import { Disks } from '../../../../sim/combination/disks.ts';
import { range } from '../../../../support/tier.ts';
import { clusterOf, forever, type SpecPatch, specOf, type World } from '../planners/world.ts';

export let world: World;
export let disks: Disks;

/** The default is longer than the interval of measurements. */
export async function run(rounds = 20): Promise<void> {
  for (const _ of range(0, rounds)) {
    world.run(4_000);
    await disks.work();
  }
}

export const mounting = (volumes: readonly string[], ReadOnly = false): SpecPatch => ({
  task: {
    ContainerSpec: {
      Image: 'app:1',
      Mounts: volumes.map((Source, i) => ({ Type: 'volume', Source, Target: `/${i}`, ReadOnly })),
    },
  },
});
export const policy = (name: string): SpecPatch => ({
  Labels: name ? { 'natswarm.volumes': name } : {},
});

export function create(name: string, patch: SpecPatch = {}): void {
  const spec = specOf(name, { ...mounting(['data']), ...patch });
  world.send('service.create', { spec }, { newId: () => name });
}

export async function start(patch: SpecPatch = {}): Promise<void> {
  create('db', patch);
  await run();
}

export async function send(verb: string, body: object = {}): Promise<unknown> {
  const result = world.send(`home.${verb}`, { id: 'data', ...body });
  await run();
  return result;
}

export async function update(patch: SpecPatch): Promise<void> {
  world.request('db', patch);
  await run();
}

export const home = (id = 'data'): VolumeHome => world.store.get('home', id)!;
export const contentOn = (node: string, id = 'data'): string => disks.on(node).data.get(id) ?? '';
export const markOn = (node: string, id = 'data'): string | undefined =>
  disks.on(node).marks.get(id)?.hostname;
export const wanted = (service = 'db'): readonly Task[] =>
  world.tasks(service).filter(({ desired }) => desired === 'running');
export const nodesOf = (service = 'db'): readonly string[] =>
  wanted(service)
    .flatMap(({ status, nodeId }) => (status.state === 'running' ? nodeId : []))
    .toSorted();
export const waitOf = (service = 'db'): string | undefined =>
  wanted(service).find(({ status }) => status.state === 'pending')?.status.err;
export const problemKinds = (): readonly string[] =>
  problems({ view: world.store }, world.now).flatMap(({ kind, volume }) => (volume ? kind : []));

export function adopt(node: string, id = 'data'): Promise<unknown> {
  disks.oracle.expect(id, [contentOn(node, id)]);
  return send('adopt', { id, node });
}

export async function moveUntil(step: string, node = 'n2'): Promise<void> {
  world.send('home.move', { id: 'data', node });
  for (let i = 0; i < 20 && home().transfer?.step !== step; i++) await run(1);
  expect(home().transfer?.step).toBe(step);
}

/** Backs up the records of volumes and tasks, and returns their restore. The containers of the restored tasks have ended by then. */
export function backUpState(): () => Promise<void> {
  const { store } = world;
  const saved = { home: [...store.list('home')], task: [...store.list('task')] };
  return async () => {
    const kinds = ['home', 'task'] as const;
    const { onApplied } = world;
    world.onApplied = () => {};
    world.apply(
      kinds.flatMap((kind) =>
        Array.from(store.list(kind), ({ id }): Change => ({ op: 'delete', kind, id })),
      ),
    );
    world.apply(
      kinds.flatMap((kind) => saved[kind].map((object) => ({ op: 'put', kind, object }) as Change)),
    );
    world.onApplied = onApplied;
    for (const task of saved.task)
      if (task.status.state === 'running') world.report(task, 'failed');
    world.changeLeader();
    disks.changeLeader();
    await run();
  };
}

/** Restores the state from before a move from n1 to n2. */
export async function restoreAfterMove(): Promise<void> {
  const restoreState = backUpState();
  await send('move', { node: 'n2' });
  await restoreState();
}

/** The copy on n1 has no mark, and its next task starts, also after a restore of the present state. */
export async function expectLiveOnSource(): Promise<void> {
  expect([nodesOf(), markOn('n1')]).toEqual([['n1'], undefined]);
  await backUpState()();
  expect(nodesOf()).toEqual(['n1']);
  expect(problemKinds()).not.toContain('volume-unavailable');
}

export function newSwarm(): void {
  world = clusterOf(3);
  disks = new Disks(world);
  world.onApplied = (applied) => disks.observe(applied);
  world.fate = (task) => disks.fateOf(task) ?? forever;
  const Data = btoa('RESTIC_REPOSITORY=/b\nRESTIC_PASSWORD=x');
  world.send('secret.create', { spec: { Name: 'restic', Data } });
}
