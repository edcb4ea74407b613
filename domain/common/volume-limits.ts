/** The part of `limits` for local volumes and bind mounts. */
export const volumeLimits = {
  /** Local volumes that the swarm tracks, and that a node lists. */
  volumeHomesMax: 10_000,
  /** Slots that are recorded for one copy. Larger services with the policy `prefer` are not tracked. */
  volumeUsersMax: 256,
  volumePeersMax: 64,
  /** Copies of volumes, plus removed stacks, that one node may still have to delete. */
  pendingDeletionsMax: 10_000,
  /** Paths in a service's label `natswarm.directories`. */
  directoriesMax: 64,
  /** Bind mounts on local disks that are recorded for one service, and the length of their paths. */
  hostPathsMax: 256,
  hostPathLengthMax: 1_024,
  /** Removed services whose bind mounts stay recorded. */
  removedHostPathsMax: 1_000,
  /** Anonymous volumes that are tracked for each slot. */
  anonymousVolumesMax: 16,
  /** Fingerprints that a volume's record keeps of the project files with which it was filled. */
  seedFilesMax: 1_000,
  /** Containers, or volumes, whose events a node keeps between two reports. After more, every volume's size counts as outdated. */
  mountChangesMax: 500,
  /** Copies, restores and deletions that a node runs at a time. */
  volumeJobsMax: 4,
  /** Spares of one volume (extra Docker volumes with incoming data or replaced files), and how many of them may hold replaced files. */
  volumeSparesMax: 32,
  replacedCopiesMax: 8,
  /** Snapshots in one listing, and how long it may take over HTTP and for a bus client, ms. */
  snapshotsListedMax: 1_000,
  snapshotsTimeoutMs: 50_000,
  clientSnapshotsTimeoutMs: 11_000,
  /** How long the record of a volume without copies stays, ms. */
  emptyHomeRetentionMs: 3_600_000,
  /** How long a deleted volume stays marked as such, so that its next task gets a warning, ms. */
  deletedHomeRetentionMs: 30 * 86_400_000,
} as const;
