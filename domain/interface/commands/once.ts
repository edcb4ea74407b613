import { checkGrants } from '../clients/service-clients.ts';
import { shipOperations } from '../operations/ship.ts';
import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import type { Change } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { type Command, type CommandContext, type Decision, field, readBody } from './command.ts';

/**
 * Decides a command at most once for each `idempotencyKey` in its body.
 * A repetition throws `AlreadyExists`; the first request's object ID is in the store, as a `request` object.
 */
export function decideOnce(
  command: Command,
  view: View,
  ctx: CommandContext,
  input: unknown,
): Decision {
  const { name } = command;
  const { idempotencyKey: key } = readBody(name, { idempotencyKey: field.text }, input);
  const decide = (): Decision => {
    const decision = command.decide(view, ctx, input);
    // An administrator who marks a service for ships also hands over the permissions of its tasks.
    if (!Object.hasOwn(shipOperations, name))
      checkGrants(view, ctx.sender, decision.rehearsed ?? decision.changes);
    return decision;
  };
  if (key === '') return decide();
  if (key.length > limits.idempotencyKeyLengthMax)
    throw new Fault(
      'InvalidArgument',
      `${name}: "idempotencyKey" may have ${limits.idempotencyKeyLengthMax} characters`,
    );
  if (view.get('request', key) !== undefined)
    throw new Fault('AlreadyExists', 'this request has been carried out');
  const decision = decide();
  const { changes, result } = decision;
  // The object's ID is in the result of a command that creates it, and otherwise in the request.
  const { id = readBody(name, { id: field.text }, input).id } = result as { readonly id?: string };
  const done: Change = { op: 'put', kind: 'request', object: { id: key, objectId: id } };
  return { ...decision, changes: [...changes, done, ...expiredRequestDeletions(view, ctx.now)] };
}

/** With each new request, deletes up to two old ones that have expired or exceed the limit. */
function* expiredRequestDeletions(view: View, now: number): Iterable<Change> {
  const isFull = view.count('request') >= limits.requestsRememberedMax;
  let left = 2;
  for (const { id, meta } of view.list('request')) {
    if (left === 0 || !(isFull || meta.createdAt < now - limits.requestsRememberedMs)) return;
    left -= 1;
    yield { op: 'delete', kind: 'request', id };
  }
}
