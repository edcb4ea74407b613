/** Exports shared by the Node.js and browser SDKs. */
export type { ActorEvent, ActorView, RemoteActor, RunOptions } from './actors.ts';
export type { Connection, ConnectionState } from './connection.ts';
export type { ConsumeOptions, Delivery, EventHandler } from './consumer.ts';
export type { ConnectOptions } from './link.ts';
export { SwarmError } from './errors.ts';
export type { ChangeEvent, EventOptions } from './events.ts';
export { type ServiceEvent, serviceActor } from './service-actor.ts';
export type { LogLine, LogOptions } from './service-logs.ts';
export { isSettled, isStopped, type ServiceView } from './service-view.ts';
export { type CallOptions, type Listed, Service, type Shown } from './swarm.ts';
export { type BackupOptions, type RestoreOptions, Volume } from './volume.ts';
export type { ApiDomain } from '../domain/model/proxy.ts';
export type { HttpsProxy, ProxyOptions } from './proxy.ts';
export type { LocalVolume } from '../domain/model/api-volume.ts';
export type { BusOperation, RequestOf, ResponseOf } from '../domain/operations/mod.ts';
export type { NodePush, PushOptions } from './image-push.ts';
export type { ReleaseView, StackHistory } from './release.ts';
export type { DeployOptions, RollbackOptions, Stack } from './stack.ts';
