import type * as v from 'valibot';
import type { Frozen } from '../../model/frozen.ts';
import type { FieldsOf } from '../../common/read-fields.ts';
import { alertOperations } from './alert.ts';
import { clientOperations } from './client.ts';
import { consumerOperations } from './consumer.ts';
import { containerOperations } from './container.ts';
import type { Definition } from './definition.ts';
import { encryptionOperations } from './encryption.ts';
import { imageOperations } from './image.ts';
import { jobOperations } from './job.ts';
import { maintenanceOperations } from './maintenance.ts';
import { objectOperations } from './objects.ts';
import { proxyOperations } from './proxy.ts';
import { recoveryOperations } from './recovery.ts';
import { releaseOperations } from './release.ts';
import { shipOperations } from './ship.ts';
import { stackOperations } from './stack.ts';
import { volumeOperations } from './volume.ts';

/** natswarm's operations, by the end of their subject (CONTRIBUTING.md#an-operation). */
export const operations = {
  ...objectOperations,
  ...jobOperations,
  ...containerOperations,
  ...releaseOperations,
  ...shipOperations,
  ...volumeOperations,
  ...stackOperations,
  ...recoveryOperations,
  ...alertOperations,
  ...maintenanceOperations,
  ...encryptionOperations,
  ...proxyOperations,
  ...imageOperations,
  ...clientOperations,
  ...consumerOperations,
} as const;

type Operations = typeof operations;
export type OperationName = keyof Operations;
/** The operations whose definitions have these properties. */
export type OperationWith<Properties> = {
  [Name in OperationName]: Operations[Name] extends Properties ? Name : never;
}[OperationName];
export type BusOperation = Exclude<OperationName, OperationWith<{ permission: 'socket' }>>;
export type HttpOperation = OperationWith<{ http: object }>;

export type RequestOf<Name extends OperationName> = Frozen<FieldsOf<Operations[Name]['request']>>;
export type ResponseOf<Name extends OperationName> = Frozen<
  v.InferOutput<Operations[Name]['response']>
>;

/** Sends an operation, and resolves with its response. */
export type Call<Names extends OperationName> = <Name extends Names>(
  name: Name,
  request: RequestOf<Name>,
) => Promise<ResponseOf<Name>>;

export const definitionOf = (name: OperationName): Definition => operations[name];
export const operationNames = Object.keys(operations) as readonly OperationName[];

/** The operations that are served on the bus. It is a `Map`, because the names that are looked up come from clients. */
export const busOperations: ReadonlyMap<string, Definition> = new Map(
  Object.entries<Definition>(operations).filter(([, { permission }]) => permission !== 'socket'),
);
