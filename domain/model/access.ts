import type { Stored } from './objects.ts';

export const accessActions = ['run', 'exec', 'port-forward'] as const;

/**
 * The latest access of a user to a container. There is only one such object: each access replaces it, and that change becomes an event,
 * which the audit log keeps. It has no arguments of commands, because they may be secret.
 */
export interface Access extends Stored {
  readonly action: (typeof accessActions)[number];
  /** The name of the task or of the run's job. For a container outside any service, it is the container's name. */
  readonly container: string;
  readonly service?: { readonly id: string; readonly name: string };
  /** Absent for a run, which has no node yet. */
  readonly nodeId?: string;
}

/** Returns the change that records an access. */
export const accessChange = (access: Omit<Access, 'id' | 'meta'>) =>
  ({ op: 'put', kind: 'access', object: { id: 'access', ...access } }) as const;
