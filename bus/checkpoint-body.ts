import * as v from 'valibot';
import { Fault } from '../domain/common/errors.ts';
import { pack, unpack } from './codec.ts';
import type { Checkpoint } from './ports.ts';
import { bytesWithin, readAs } from './wire.ts';

/** A snapshot of the state at record `seq`, as one manager sends it to another. */
export const checkpointBody = v.object({
  seq: v.pipe(v.number(), v.safeInteger()),
  hash: v.string(),
  data: bytesWithin(Number.POSITIVE_INFINITY),
});

export const packCheckpoint = ({ seq, hash, data }: Checkpoint): Uint8Array =>
  pack({ seq, hash, data });

/** Decodes a checkpoint that a manager sent. Throws `Fault` if it is invalid. */
export function unpackCheckpoint(bytes: Uint8Array): Checkpoint {
  const checkpoint = readAs(checkpointBody, unpack(bytes));
  if (checkpoint === undefined) throw new Fault('Unknown', 'the manager sent no checkpoint');
  return checkpoint;
}
