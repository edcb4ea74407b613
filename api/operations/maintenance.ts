import { daemonFault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import {
  pinnedPathsOn,
  tenantsOf,
  unmovableData,
  volumesOn,
} from '../../domain/maintenance/dependents.ts';
import { evacuationOf, pausedUpdateAmong } from '../../domain/maintenance/evacuation.ts';
import { obstacleOn, warningsOn } from '../../domain/maintenance/members.ts';
import type { EngineDisk } from '../../domain/model/disks.ts';
import { lackOf } from '../../domain/model/engine-disk.ts';
import type { Service } from '../../domain/model/objects.ts';
import type { RequestOf, ResponseOf } from '../../domain/interface/operations/mod.ts';
import { isActive } from '../../domain/orchestration/planners/update-state.ts';
import { hasBoundData } from '../../domain/orchestration/volume-placement/bound-data.ts';
import { portDefaultsOf } from '../../engine/port-defaults.ts';
import { type Caller, type Deps, withoutIdempotencyKey } from '../call.ts';
import { getNode } from '../resolve.ts';
import type { Handlers } from './handler.ts';

/** The operations behind node maintenance: disk space, what depends on a node, and moving tasks off it. */
export const maintenanceHandlers: Handlers = {
  async 'node.disks'({ swarm }) {
    const disks = await swarm.disks();
    return [...(await swarm.read()).list('node')].map(({ id, description, lowDisk }) => {
      const found = disks.get(id);
      const shown = (disk: EngineDisk) => ({
        Size: disk.size,
        Free: disk.free,
        Inodes: disk.inodes,
        FreeInodes: disk.freeInodes,
        Low: lackOf(disk, lowDisk !== undefined) !== undefined,
      });
      return {
        NodeID: id,
        Hostname: description?.hostname ?? '',
        ...(found && { Disk: shown(found) }),
        ...(found?.imageStore && { ImageStore: shown(found.imageStore) }),
      };
    });
  },
  'node.port-defaults': ({ engine }) => portDefaultsOf(engine),
  'node.dependents': reportDependents,
  async 'node.abandon'({ swarm }, request, caller) {
    const { id } = getNode(await swarm.read(), request.id);
    await swarm.command('node.abandon', { id, ...withoutIdempotencyKey(caller) });
    return { ID: id };
  },
  'node.evacuate': evacuate,
};

/** Reports the services and data that depend on a node, and what prevents stopping it now. */
async function reportDependents(
  { swarm, wallNow }: Deps,
  request: RequestOf<'node.dependents'>,
): Promise<ResponseOf<'node.dependents'>> {
  const view = await swarm.read();
  const { id, status } = getNode(view, request.id);
  const volumesOnNode = (await swarm.inventories()).get(id);
  if (volumesOnNode === undefined && status.state === 'ready')
    throw daemonFault('Unavailable', `node ${request.id} does not list its volumes`);
  // Tenants are the services that run on the node, or that their constraints confine to it.
  const tenants = tenantsOf(view, id);
  // A replicated database or similar service may need its members on this node for its quorum.
  const quorumObstacle = obstacleOn(view, id, wallNow());
  const Obstacle = quorumObstacle ?? pausedUpdateAmong(view, tenants);
  const Warnings = warningsOn(view, id, wallNow());
  const PinnedPaths = pinnedPathsOn(view, id);
  return {
    ...(PinnedPaths.length > 0 && { PinnedPaths }),
    ...(Obstacle && { Obstacle }),
    ...(quorumObstacle && { LacksMember: true }),
    ...(Warnings.length > 0 && { Warnings }),
    Services: tenants.map(({ service, tasks, kind }) => ({
      Name: service.spec.Name,
      Tasks: tasks.length,
      Kind: kind,
      ...(hasBoundData(view, service) && { HasData: true }),
    })),
    Volumes: volumesOn(view, id),
    Unmovable: unmovableData(view, id, volumesOnNode ?? new Map()).map(({ name, reason }) => ({
      Name: name,
      Reason: reason,
    })),
  };
}

/** Starts moving tasks off a paused node, or cancels that. It can be repeated, and returns the services that are still moving. */
async function evacuate(
  { swarm, wallNow }: Deps,
  request: RequestOf<'node.evacuate'>,
  caller: Caller,
): Promise<ResponseOf<'node.evacuate'>> {
  const view = await swarm.read();
  const { id, spec } = getNode(view, request.id);
  if (spec.Availability === 'active' && !request.cancel)
    throw daemonFault('FailedPrecondition', `node ${request.id} is active: pause it first`);
  // `leaving`: the services with tasks to move off the node. `moving`: the services with an unfinished move.
  // `obstacle`: why the node cannot be emptied without an outage.
  const { leaving, moving, obstacle } = evacuationOf(view, id, wallNow());
  const sender = withoutIdempotencyKey(caller);

  const mustStopMoves = request.cancel || obstacle !== undefined;
  // `service.stay` ends an unfinished move, and leaves the remaining tasks where they are.
  if (mustStopMoves)
    for (const service of moving)
      await swarm.command('service.stay', { id: service.id, ...sender });
  if (request.cancel) return { Services: [] };
  if (obstacle !== undefined) throw daemonFault('FailedPrecondition', obstacle);

  for (const { service, tasks } of leaving) {
    const taskIds = tasks.slice(0, limits.movesMax).map((task) => task.id);
    if (canStartMove(service, taskIds))
      await swarm.command('service.move', { id: service.id, tasks: taskIds, ...sender });
  }

  const stillMoving = [...leaving.map(({ service }) => service), ...moving.filter(isActive)];
  // The quorums of replicated databases are checked once more, because the node may be stopped after this response.
  const isLastCheck = true;
  const Waiting = obstacleOn(view, id, wallNow(), isLastCheck);
  return {
    Services: [...new Set(stillMoving.map((service) => service.spec.Name))],
    ...(Waiting && { Waiting }),
  };
}

/** Reports whether these tasks can be moved now. A move runs as an update, so it waits for any running update or rollback. */
function canStartMove(service: Service, taskIds: readonly string[]): boolean {
  if (isActive(service)) return false;
  const wasRequested = taskIds.some((id) => service.moving?.includes(id));
  const isAboutToStart = wasRequested && !service.updateStatus;
  return !isAboutToStart;
}
