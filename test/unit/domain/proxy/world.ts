import type { NodeDescription, Task } from '../../../../domain/model/objects.ts';
import type { TaskSockets } from '../../../../domain/model/sockets.ts';
import { socketsChanged, type SocketsVerdict } from '../../../../domain/proxy/socket-reports.ts';
import { patchNode } from '../../../../domain/store/changes.ts';
import { clusterOf, specOf, type SpecPatch, type World } from '../orchestration/planners/world.ts';

export function removeWireguard(world: World, id: string): void {
  const before = world.store.node(id)?.description as NodeDescription;
  const { wireguardKey: _, ...description } = before;
  world.apply([patchNode(id, { description })]);
}

/** Runs the proxy on n1. */
export function withProxy(world = clusterOf(2)): World {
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

/** The task's node reports its sockets. */
export function listen(
  world: World,
  { id, nodeId }: Task,
  sockets: Partial<TaskSockets>,
): SocketsVerdict {
  const all = { open: [], unreachable: [], exposed: [], ...sockets };
  const { changes, result } = socketsChanged(world.store, nodeId, id, all, world.now);
  world.apply(changes);
  return result;
}

export function certify(world: World, host: string): void {
  const source = world.store.get('proxy', 'proxy')?.spec.Directory ?? '';
  const certificate = { source, chainPem: host, keyPem: '', notBefore: 0, notAfter: 1e14 };
  world.apply([{ op: 'put', kind: 'domain', object: { id: host, certificate } }]);
}
