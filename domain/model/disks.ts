/** A file system that the engine uses. */
export interface EngineDisk {
  /** Bytes. */
  readonly free: number;
  readonly size: number;
  /** Both are 0 on file systems without a fixed number of them. */
  readonly inodes: number;
  readonly freeInodes: number;
}

/** That of the engine's data directory. */
export interface EngineDisks extends EngineDisk {
  /** That of the containerd image store, if it is another one. It also has the containers' own files. */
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

/** For containers whose logging is not configured otherwise. */
export interface LogLimit {
  /** Of each file; 0 for no limit. */
  readonly megabytes: number;
  readonly files: number;
}
