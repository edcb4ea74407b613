import { newestLevel } from '../../../../domain/format/levels.ts';
import type { NodeDescription } from '../../../../domain/model/objects.ts';
import { patchNode } from '../../../../domain/store/changes.ts';
import { clusterOf, specOf, type SpecPatch, type World } from '../orchestrate/world.ts';

export function describeNode(world: World, id: string, featureLevel = newestLevel): void {
  const description = {
    ...(world.store.node(id)?.description as NodeDescription),
    featureLevel,
    wireguardKey: id,
  };
  world.apply([patchNode(id, { description })]);
}

/** Runs the proxy on n1. */
export function withProxy(world = clusterOf(2)): World {
  for (const { id } of world.store.list('node')) describeNode(world, id);
  world.send('network.create', { spec: { Name: 'ingress', Driver: 'overlay', Ingress: true } });
  world.send('proxy.enable', { email: 'ops@example.org', constraints: ['node.id==n1'] });
  world.run(1_000);
  return world;
}

export const http = (labels: Record<string, string>): Record<string, string> =>
  Object.fromEntries(
    Object.entries(labels).map(([name, value]) => [`natswarm.http.${name}`, value]),
  );

export const publish = (
  world: World,
  name: string,
  labels: Record<string, string>,
  patch: SpecPatch = {},
): unknown =>
  world.send(
    'service.create',
    { spec: specOf(name, { Labels: http(labels), ...patch }) },
    { newId: () => name },
  );

/** Running tasks report that they serve. */
export function serve(world: World, service: string): void {
  for (const { id, status, isServing } of world.tasks(service))
    if (status.state === 'running' && !isServing)
      world.apply([{ op: 'patch', kind: 'task', id, fields: { isServing: true } }]);
}
