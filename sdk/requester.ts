import type { BusOperation, Call, RequestOf } from '../domain/operations/mod.ts';

export interface Requester {
  request(operation: string, body: object): Promise<unknown>;
}

export const callOf =
  (swarm: Requester): Call<BusOperation> =>
  (name, request) =>
    swarm.request(name, request) as Promise<never>;

/** The fields of an operation, without those that a method takes as parameters. */
export type OptionsOf<Name extends BusOperation, Given extends string = 'id'> = Omit<
  RequestOf<Name>,
  Given
>;
