import type { Stored } from './objects.ts';

/** What one node still has to delete after `natswarm stack rm --volumes`: the listed copies of volumes, and the stack's builds. */
export interface Cleanup extends Stored {
  /** The node's ID and the stack's name, joined by a slash. */
  readonly id: string;
  readonly nodeId: string;
  readonly stack: string;
  /** When the stack was removed, ms. Later builds belong to a new stack of the same name. */
  readonly removedAt: number;
  readonly copies: readonly ListedCopy[];
  /** Why the last attempt did not finish. */
  readonly error?: string | undefined;
}

/** A copy of a local volume that a user has agreed to delete. */
export interface ListedCopy {
  /** The volume's name, as services mount it. */
  readonly volume: string;
  /** The Docker volume that holds the copy: the volume itself, or one of its spares. */
  readonly name: string;
  /** The identity of its data. A Docker volume of that name with other data is not deleted. */
  readonly dataId: string;
}
