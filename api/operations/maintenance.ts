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
import { isActive } from '../../domain/orchestration/planners/update-state.ts';
import { hasBoundData } from '../../domain/orchestration/volume-placement/bound-data.ts';
import { portDefaultsOf } from '../../engine/port-defaults.ts';
import { withoutIdempotencyKey } from '../call.ts';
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
  /** Reports the services and data that depend on a node, and what prevents stopping it now. */
  async 'node.dependents'({ swarm, wallNow }, request) {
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
  },
  async 'node.abandon'({ swarm }, request, caller) {
    const { id } = getNode(await swarm.read(), request.id);
    await swarm.command('node.abandon', { id, ...withoutIdempotencyKey(caller) });
    return { ID: id };
  },
  /** Starts moving tasks off a paused node, or cancels that. It can be repeated, and returns the services that are still moving. */
  async 'node.evacuate'({ swarm, wallNow }, request, caller) {
    const view = await swarm.read();
    const { id, spec } = getNode(view, request.id);
    if (spec.Availability === 'active' && !request.cancel)
      throw daemonFault('FailedPrecondition', `node ${request.id} is active: pause it first`);
    // `leaving`: the services with tasks to move off the node. `moving`: the services with an unfinished move.
    // `obstacle`: why the node cannot be emptied without an outage.
    const { leaving, moving, obstacle } = evacuationOf(view, id, wallNow());
    // `service.stay` ends an unfinished move, and leaves the remaining tasks where they are.
    if (request.cancel || obstacle !== undefined)
      for (const service of moving)
        await swarm.command('service.stay', { id: service.id, ...withoutIdempotencyKey(caller) });
    if (request.cancel) return { Services: [] };
    if (obstacle !== undefined) throw daemonFault('FailedPrecondition', obstacle);
    for (const { service, tasks } of leaving) {
      const ids = tasks.slice(0, limits.movesMax).map((task) => task.id);
      // No move is sent while an update or rollback of the service runs, or if an earlier move of these tasks has yet to start its update.
      const isMoving =
        isActive(service) ||
        ids.some((task) => service.moving?.includes(task) && !service.updateStatus);
      if (!isMoving)
        await swarm.command('service.move', {
          id: service.id,
          tasks: ids,
          ...withoutIdempotencyKey(caller),
        });
    }
    const services = [...leaving.map(({ service }) => service), ...moving.filter(isActive)];
    // The quorums are checked again; `true` marks this as the last check before the node stops.
    const Waiting = obstacleOn(view, id, wallNow(), true);
    return {
      Services: [...new Set(services.map((service) => service.spec.Name))],
      ...(Waiting && { Waiting }),
    };
  },
};
