import * as v from 'valibot';
import { ownerOf } from '../../orchestration/sessions/client-identity.ts';
import { Fault } from '../../common/errors.ts';
import { persistedActorId } from '../../store/kinds/actor.ts';
import { leaseHeldBy } from '../clients/holders.ts';
import { limits } from '../../common/limits.ts';
import { type Command, command, field, textFields } from './command.ts';
import { objectNotFound } from './faults.ts';

/** The form of an actor's name: one token of a NATS subject, as in the SDK. */
const nameForm = /^[\w-]{1,63}$/;

/** Persists the state of a bus client's actor; '' deletes it. With `holder`, it fails unless that instance holds the actor's lease. */
export const actorKeep: Command = command(
  'actor.keep',
  { ...textFields('client', 'name', 'state'), holder: v.optional(field.id) },
  (view, _ctx, { client, name, state, holder }) => {
    if (!nameForm.test(name))
      throw new Fault(
        'InvalidArgument',
        'actor.keep: "name" must be 1 to 63 of a-z, A-Z, 0-9, _ and -',
      );
    if (ownerOf(view, client) === undefined) throw objectNotFound('client', client);
    if (holder !== undefined) leaseHeldBy(view, client, 'actor', name, holder);
    const id = persistedActorId(client, name);
    const before = view.get('actor', id);
    if (state === (before?.state ?? '')) return { changes: [], result: {} };
    if (state === '') return { changes: [{ op: 'delete', kind: 'actor', id }], result: {} };
    if (
      before === undefined &&
      [...view.where('actor', 'client', client)].length >= limits.actorsPersistedMax
    )
      throw new Fault(
        'ResourceExhausted',
        `this client has reached the limit of ${limits.actorsPersistedMax} persistent actors: cannot store "${name}"`,
      );
    return { changes: [{ op: 'put', kind: 'actor', object: { id, client, state } }], result: {} };
  },
);
