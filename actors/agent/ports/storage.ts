import type { VolumeJob, VolumeOffer } from '../../../bus/storage-bodies.ts';
import type { Measurement } from '../../../domain/volumes/sizes.ts';
import type { StepReport } from '../../../domain/volumes/transfer.ts';

export type { ByteStream } from '../../byte-stream.ts';

export type JobResult = Pick<StepReport, 'facts' | 'isEmpty'>;

export interface JobRun {
  readonly scope: AbortSignal;
  readonly onProgress: (copiedBytes: number) => void;
}

/** The local volumes of a node. A `FailedPrecondition` is final; the leader repeats a request after any other error. */
export interface VolumeStorage {
  /** The named volumes, each with whether its data is outside of this node. */
  list(): Promise<readonly (readonly [name: string, isShared: boolean])[]>;
  /** Resolves soon, with an earlier result if necessary. */
  measure(volume: string): Promise<Measurement>;
  /** Resolves with the port at which the peer can read. */
  offer(offer: VolumeOffer): Promise<number>;
  /** May be repeated after any interruption. What it has written is durable when it resolves. */
  run(volume: string, job: VolumeJob, run: JobRun): Promise<JobResult>;
}
