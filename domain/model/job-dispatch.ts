/** Marks a job that was dispatched from a template. Only the leader sets it, so permissions can rely on it. */
export interface JobDispatch {
  /** The template's name, which permissions use, and which stays when the template is removed or created again. */
  readonly template: string;
  readonly key: string;
  /** Only an `active` job counts against the concurrency. It stays active after its end until its containers have stopped. */
  readonly stage: 'queued' | 'active' | 'finished';
  /** Queued jobs start in this order. */
  readonly order: number;
  /** The concurrency limit that applies once the template has been removed. */
  readonly concurrency: number;
}

/** Records that no node has the locally built image that a template pins. */
export interface MissingBuild {
  /** The image's `imageIdentity`. The record applies only while the template has that image. */
  readonly image: string;
  /** ms. */
  readonly since: number;
}

/** Records that a template's job could not start, and no later one has. It is stored, because jobs are removed after their retention. */
export interface FailedStart {
  /** ms. */
  readonly since: number;
  /** Empty if the job got no node before its deadline. */
  readonly nodeId: string;
  readonly cause: string;
}
