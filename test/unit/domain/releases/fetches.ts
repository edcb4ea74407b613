import { resumedBody } from '../../../../domain/interface/commands/releases/begin.ts';
import type { FetchReport } from '../../../../domain/model/release.ts';
import { fetchesOf, planFetch } from '../../../../domain/releases/plan-fetch.ts';
import type { World } from '../orchestration/planners/world.ts';

/** Returns a node's report; undefined if it is silent. */
export type Registry = (image: string, nodeId: string) => FetchReport | undefined;

/** It has every image except those named `missing`. */
export const usualRegistry: Registry = (image) =>
  image.startsWith('missing') ? { state: 'failed', error: 'manifest unknown' } : { state: 'here' };

/** Plays the leader for the releases that fetch images. The reports count as unchanged since each release began. */
export function advanceFetches(world: World, registry = usualRegistry): void {
  for (const release of [...world.store.list('release')].filter(({ fetch }) => fetch)) {
    const { id, request, meta } = release;
    const reportOf = (serviceId: string, nodeId: string): FetchReport | undefined => {
      const found = fetchesOf(world.store, release).find((one) => one.serviceId === serviceId);
      return found?.requestedIds.includes(nodeId)
        ? registry(found.spec.TaskTemplate.ContainerSpec.Image, nodeId)
        : undefined;
    };
    const plan = planFetch(world.store, release, reportOf, world.now - meta.createdAt, world.now);
    world.apply(plan.changes);
    if (!plan.isComplete || !request) continue;
    const body: { readonly by?: string } = resumedBody(id, request);
    world.send(request.command, body, { sender: body.by });
  }
}
