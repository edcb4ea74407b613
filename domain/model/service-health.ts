// The shape of the response of `service.health`. `domain/maintenance/service-health.ts` fills it in.

import * as v from 'valibot';
import { serviceStatusFields } from './api-service.ts';
import type { Frozen } from './frozen.ts';

/** How long a replica must be well before a reboot or a restore reports success, ms. */
export const provenMs = 15_000;

const extent = v.picklist(['wholly', 'partly']);

const replica = v.object({
  /** The slot's number, or the node's ID for a global service. */
  Slot: v.string(),
  /** Empty while the task has no node. */
  NodeID: v.string(),
  /** The replica has a task that should run. */
  IsWanted: v.boolean(),
  /** The replica has no such task, and its restart policy gives it none. */
  HasEnded: v.boolean(),
  /** The scheduler has found no node for its task. */
  IsUnscheduled: v.boolean(),
  /** The replica works, and has not crashed lately. */
  IsUp: v.boolean(),
  /** The replica is a member of a replicated database, and keeps running while its health check fails. */
  IsUnhealthy: v.boolean(),
  /** The replica runs after a crash, and it is too early to tell whether it will last. */
  IsInDoubt: v.boolean(),
  /** The replica has worked for `provenMs`, whatever has happened before. */
  HasLasted: v.boolean(),
});

const service = v.object({
  ID: v.string(),
  Name: v.string(),
  Mode: v.picklist(['replicated', 'global', 'job']),
  /** Its replicas are members of a replicated database. */
  IsMember: v.boolean(),
  Status: v.object(serviceStatusFields),
  /** What the status means for a deploy. */
  Progress: v.object({ State: v.picklist(['done', 'waiting', 'failed']), Text: v.string() }),
  /** How far the service runs, whatever its update does. Absent if it does not run, or is in a restart loop. */
  Runs: v.exactOptional(extent),
  /** All replicas that run have been well for `provenMs`. */
  HasLasted: v.boolean(),
  /** The only tasks that the service lacks are between two regular runs. */
  IsResting: v.boolean(),
  /** Replaced tasks may still be finishing their requests. */
  IsDraining: v.boolean(),
  Replicas: v.array(replica),
  Warnings: v.array(v.string()),
});

export const healthSchema = v.object({
  Services: v.array(service),
  /** For the rollback of a stack: the hostnames of the nodes that are still stopping its tasks. */
  StoppingNodes: v.exactOptional(v.array(v.string())),
  /** For a release: a line for each state that the stack's services and sites are in. */
  Impact: v.exactOptional(v.array(v.string())),
});

export type Extent = v.InferOutput<typeof extent>;
export type ReplicaState = Frozen<v.InferOutput<typeof replica>>;
export type ServiceHealth = Frozen<v.InferOutput<typeof service>>;
