/** Exports shared by the Node.js and browser SDKs. */
export type { RunOptions } from './actors.ts';
export type { ActorEvent, ActorView, RemoteActor } from './remote-actor.ts';
export type { Connection, ConnectionState } from './connection.ts';
export type { ConsumeOptions, Delivery, EventHandler } from './consumer.ts';
export type { ConnectOptions } from './link.ts';
export { SwarmError } from './errors.ts';
export type { EventOptions } from './events.ts';
export type {
  CancelOptions,
  CommandOptions,
  DispatchOptions,
  JobOptions,
  JobOutcome,
  JobResult,
} from './job.ts';
export { type DispatchInput, dispatchInput, type JobInput, jobActor } from './job-actor.ts';
export { type ServiceEvent, serviceActor } from './service-actor.ts';
export type { LogLine, LogOptions } from './service-logs.ts';
export { isSettled, isStopped, type ServiceView } from './service-view.ts';
export { type Listed, Service } from './swarm.ts';
export * from './object-actors.ts';
export type * from './signature-types.ts';
export type * from './types.ts';
export { type BackupOptions, type RestoreOptions, Volume } from './volume.ts';
export type { ApiDomain } from '../domain/model/api-domain.ts';
export type { HttpsProxy, ProxyOptions } from './proxy.ts';
export type { LocalVolume } from '../domain/interface/operations/local-volume.ts';
export type { BusOperation } from '../domain/interface/operations/mod.ts';
export type { NodePush, PushOptions } from './image-push.ts';
export type { ReleaseView, StackHistory } from './release.ts';
export type {
  DeployOptions,
  ImageRollbackOptions,
  RemoveOptions,
  RestartOptions,
  RollbackOptions,
  ShipOptions,
  Stack,
} from './stack.ts';
