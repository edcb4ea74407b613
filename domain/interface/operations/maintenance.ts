import * as v from 'valibot';
import { changed, type Definitions, flag, id, takes } from './definition.ts';

const common = {
  permission: 'admin',
  request: { id },
} as const;

/** The free space and inodes of one file system. */
const disk = v.object({
  Size: v.number(),
  Free: v.number(),
  Inodes: v.number(),
  FreeInodes: v.number(),
  Low: v.boolean(),
});

/** The operations that `natswarm node df`, `reboot` and `retire` call (docs/maintenance.md). */
export const maintenanceOperations = {
  'node.disks': {
    summary: 'the free space and inodes of each engine’s data directory and image store',
    permission: 'read',
    effect: 'read',
    http: { route: 'GET /natswarm/disks' },
    request: {},
    response: v.array(
      v.object({
        NodeID: v.string(),
        Hostname: v.string(),
        /** Absent if the node is down or does not respond. */
        Disk: v.exactOptional(disk),
        /** Present only if the containerd image store is on another file system. */
        ImageStore: v.exactOptional(disk),
      }),
    ),
  },
  'node.port-defaults': {
    summary: 'the addresses on which this node’s engine publishes ports by default',
    permission: 'socket',
    effect: 'read',
    http: { route: 'GET /natswarm/ports/defaults' },
    request: {},
    response: v.object({
      /** The engine's `ip`. */
      DefaultBridge: v.exactOptional(v.string()),
      /** `host_binding_ipv4` in the engine's `default-network-opts`. */
      NewNetworks: v.exactOptional(v.string()),
    }),
  },
  'node.dependents': {
    ...common,
    summary: 'the services that run on a node, its volumes, and the data that no move takes along',
    effect: 'read',
    http: { route: 'GET /natswarm/nodes/{id}/dependents' },
    response: v.object({
      Services: v.array(
        v.object({
          Name: v.string(),
          Tasks: v.number(),
          Kind: v.picklist(['stateless', 'pinned', 'confined', 'global']),
          /** It has a writable bind mount, so a reboot does not move it. */
          HasData: v.exactOptional(v.boolean()),
        }),
      ),
      /** Why its tasks cannot be replaced now. */
      Obstacle: v.exactOptional(v.string()),
      /** The obstacle is that a replicated database lacks a member on another node. */
      LacksMember: v.exactOptional(v.boolean()),
      /** Warnings about the members of replicated databases on this node. */
      Warnings: v.exactOptional(v.array(v.string())),
      Volumes: v.array(v.string()),
      Unmovable: v.array(v.object({ Name: v.string(), Reason: v.string() })),
      /** The bind mounts on its local disks that keep a replica there, until `node.abandon`. */
      PinnedPaths: v.exactOptional(v.array(v.string())),
    }),
  },
  'node.abandon': {
    ...common,
    summary:
      'let replicas leave a paused or drained node without the files of their bind mounts, until it is active again. It deletes nothing',
    effect: 'destroy',
    http: { route: 'POST /natswarm/nodes/{id}/abandon' },
    response: changed,
  },
  'node.evacuate': {
    ...common,
    summary:
      'begin to move the stateless tasks of a paused node by their update rules. Repeat it until no `Services` remain. If a service cannot move, it ends the moves and fails',
    effect: 'destroy',
    http: { route: 'POST /natswarm/nodes/{id}/evacuate' },
    request: { ...common.request, cancel: takes(flag, 'only end the moves that have begun') },
    response: v.object({
      Services: v.array(v.string()),
      /** Why its members of replicated databases may not stop yet. */
      Waiting: v.exactOptional(v.string()),
    }),
  },
} satisfies Definitions;
