/** Swarm's task states in the order of the lifecycle. An observed state only advances. */
export const taskStateRank = {
  new: 0,
  pending: 64,
  assigned: 192,
  accepted: 256,
  preparing: 320,
  ready: 384,
  starting: 448,
  running: 512,
  complete: 576,
  shutdown: 640,
  failed: 704,
  rejected: 768,
  remove: 800,
  orphaned: 832,
} as const;

export type TaskState = keyof typeof taskStateRank;
/** The state that the manager wants; it only advances, too. */
export type DesiredState = 'ready' | 'running' | 'complete' | 'shutdown' | 'remove';

export const taskStates = Object.keys(taskStateRank) as readonly TaskState[];

export const isAdvance = (from: TaskState, to: TaskState): boolean =>
  taskStateRank[to] > taskStateRank[from];

/** Reports whether the task has ended: its container does not run and will not be started again. */
export const isTerminal = (state: TaskState): boolean =>
  taskStateRank[state] > taskStateRank.running;

export const isFailure = (state: TaskState): boolean => state === 'failed' || state === 'rejected';
/** Reports whether the task should run now or soon. A job's task should until it is complete. */
export const isWanted = (desired: DesiredState): boolean =>
  taskStateRank[desired] <= taskStateRank.complete;

/** Returns the state for a task that fails in this state: `rejected` by its node before `starting`, and `failed` from then on. */
export const failureState = (at: TaskState): 'rejected' | 'failed' =>
  taskStateRank[at] >= taskStateRank.starting ? 'failed' : 'rejected';
