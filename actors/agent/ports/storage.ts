import type { VolumeJob, VolumeOffer } from '../../../bus/storage-bodies.ts';
import type { Snapshot } from '../../../domain/backups/snapshots.ts';
import type { DiskUsage, EngineDisks } from '../../../domain/model/disks.ts';
import type { PathStorage } from '../../../domain/model/host-path.ts';
import type { MoveMark, Observation, PathFacts } from '../../../domain/model/volume-home.ts';
import type { StepReport } from '../../../domain/transfers/transfer.ts';

export type { ByteStream } from '../../byte-stream.ts';

export type JobResult = Omit<StepReport, 'isDone' | 'copiedBytes'>;

export interface JobRun {
  readonly scope: AbortSignal;
  readonly onProgress: (copiedBytes: number) => void;
}

/** The local volumes of a node. A `FailedPrecondition` is final; the leader repeats a request after any other error. */
export interface VolumeStorage {
  /** The named volumes, each with whether its data is outside of this node, and with its `VolumeBacking`. */
  list(): Promise<
    readonly (readonly [name: string, isShared: boolean, device?: string, addr?: string])[]
  >;
  /** Of the disk on which new volumes are created. */
  space(): Promise<EngineDisks>;
  /** May take long. */
  usage(): Promise<DiskUsage>;
  /** Resolves soon, with an earlier size if necessary. The rest is current. */
  measure(volume: string): Promise<Observation>;
  /** Unlike `measure`, it leaves no trace of a path that is not tracked. */
  locate(path: string): Promise<PathFacts>;
  /** Whether the path of a bind mount leads to files on a local disk. Never rejects. */
  classify(path: string): Promise<PathStorage>;
  /** The backups of a volume, including inconsistent ones, the oldest first. `settings` is the text of the secret. */
  snapshots(volume: string, settings: string, scope: AbortSignal): Promise<readonly Snapshot[]>;
  /** Resolves with the port at which the peer can read. */
  offer(offer: VolumeOffer): Promise<number>;
  /** Marks the source of a move, durably. Refuses if no move has taken the volume's present files. */
  mark(volume: string, mark: MoveMark): Promise<void>;
  /** Removes the volume's mark, unless that is of a later move than `movedAt`. */
  unmark(volume: string, movedAt: number): Promise<void>;
  /** May be repeated after any interruption. What it has written is durable when it resolves. */
  run(volume: string, job: VolumeJob, run: JobRun): Promise<JobResult>;
}
