import type { VolumeJob, VolumeOffer } from '../../../bus/storage-bodies.ts';
import type { Snapshot } from '../../../domain/volumes/backups/snapshots.ts';
import type { DiskUsage, EngineDisks } from '../../../domain/model/disks.ts';
import type { PathStorage } from '../../../domain/model/host-path.ts';
import type { MoveMark, Observation, PathFacts } from '../../../domain/model/volume-home.ts';
import type { StepReport } from '../../../domain/volumes/transfers/transfer.ts';

export type { ByteStream } from '../../byte-stream.ts';

export type JobResult = Omit<StepReport, 'isDone' | 'copiedBytes'>;

export interface JobRun {
  readonly scope: AbortSignal;
  readonly onProgress: (copiedBytes: number) => void;
}

/** The local volumes of a node. A `FailedPrecondition` is final; the leader repeats a request after any other error. */
export interface VolumeStorage {
  /** Lists the named volumes, each with whether its data is outside of this node, and with its `VolumeBacking`. */
  list(): Promise<
    readonly (readonly [name: string, isShared: boolean, device?: string, addr?: string])[]
  >;
  /** Lists the volumes that have an `Observation.creator`. */
  creators(): Promise<readonly (readonly [name: string, creator: string])[]>;
  /** Returns the capacity and free space of the disk on which new volumes are created. */
  space(): Promise<EngineDisks>;
  /** Measures the node's disk usage, which may take long. */
  usage(): Promise<DiskUsage>;
  /** Inspects a volume. To resolve quickly it may return a cached size, but all other fields are current. */
  measure(volume: string): Promise<Observation>;
  /** Inspects a host path. Unlike `measure`, it leaves no trace of a path that is not tracked. */
  locate(path: string): Promise<PathFacts>;
  /** Reports whether a bind mount's path leads to files on a local disk. Never rejects. */
  classify(path: string): Promise<PathStorage>;
  /** Lists a volume's backups, including inconsistent ones, oldest first. `settings` is the text of the repository's secret. */
  snapshots(volume: string, settings: string, scope: AbortSignal): Promise<readonly Snapshot[]>;
  /** Makes a volume readable for another node, and resolves with the port that it should connect to. */
  offer(offer: VolumeOffer): Promise<number>;
  /** Durably marks a volume as the source of a move. Rejects if no move has copied the volume's current files. */
  mark(volume: string, mark: MoveMark): Promise<void>;
  /** Removes the volume's mark, unless that is of a later move than `movedAt`. */
  unmark(volume: string, movedAt: number): Promise<void>;
  /** Runs a job on a volume. It may be repeated after any interruption. What it has written is durable when it resolves. */
  run(volume: string, job: VolumeJob, run: JobRun): Promise<JobResult>;
}
