/** Marks a job that was dispatched from a template. Only the leader sets it, so permissions can rely on it. */
export interface JobDispatch {
  /** The template's name, which permissions use, and which stays when the template is removed or created again. */
  readonly template: string;
  readonly key: string;
  /** Only an `active` job counts against the concurrency. It stays active after its end until its containers have stopped. */
  readonly stage: 'queued' | 'active' | 'finished';
  /** Queued jobs start in this order. */
  readonly order: number;
  /** Applies once the template is gone. */
  readonly concurrency: number;
}
