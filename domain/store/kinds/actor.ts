import type { Stored } from '../../model/objects.ts';
import { kindRow } from './kind.ts';

/** State that the cluster stores for an actor of a client. */
export interface PersistedActor extends Stored {
  /** The client's ID and the actor's name, as `persistedActorId` joins them. */
  readonly id: string;
  readonly client: string;
  /** JSON, as the client sent it. */
  readonly state: string;
}

export const persistedActorId = (client: string, name: string): string => `${client}/${name}`;

export const actorKind = kindRow<PersistedActor>()({
  hasVersionOfSpec: false,
  indexes: { client: ({ client }) => client },
});
