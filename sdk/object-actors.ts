/** The actors for the swarm's objects, besides `serviceActor`. */
export type { ServiceReason } from '../domain/model/convergence.ts';
export { type NodeEvent, type NodeView, nodeActor } from './node-actor.ts';
export { type ObjectActor, type ObjectContext, type Outcome, succeeded } from './object-actor.ts';
export { releaseActor } from './release-actor.ts';
export { type TaskView, taskActor } from './task-actor.ts';
