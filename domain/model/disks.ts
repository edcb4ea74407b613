/** A file system that the engine uses. */
export interface EngineDisk {
  /** Bytes. */
  readonly free: number;
  readonly size: number;
  /** `inodes` and `freeInodes` are 0 on file systems without a fixed number of inodes. */
  readonly inodes: number;
  readonly freeInodes: number;
}

/** The engine's file systems. The inherited fields describe the one with the engine's data directory. */
export interface EngineDisks extends EngineDisk {
  /** The file system of the containerd image store, if that is a different one. It also holds the containers' own files. */
  readonly imageStore?: EngineDisk;
}

/** Bytes, by what uses them. */
export type DiskUsage = {
  readonly [Name in 'images' | 'buildCache' | 'logs' | 'volumes' | 'leftovers']?: number;
};

/** Recorded for a node while one of its disks is low. */
export interface LowDisk extends EngineDisks {
  readonly since: number;
  readonly usage: DiskUsage;
}

/** The log rotation for containers whose logging is not configured otherwise. */
export interface LogLimit {
  /** The size of each log file; 0 for no limit. */
  readonly megabytes: number;
  readonly files: number;
}
