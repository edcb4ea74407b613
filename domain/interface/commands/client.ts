import { isBarred } from '../../orchestration/sessions/flood.ts';
import { clientOf } from '../../orchestration/sessions/client-identity.ts';
import { teamsLevel } from '../../store/format/levels.ts';
import { checkKey } from '../clients/keys.ts';
import { requireFeature } from './feature.ts';
import { checkPermissions } from '../clients/permissions.ts';
import { isServiceClientName } from '../clients/service-clients.ts';
import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import { clientLabel } from '../../spec/labels/client.ts';
import {
  always,
  decode,
  listType,
  omitEmpty,
  stringMap,
  struct,
  textType,
} from '../../model/decode.ts';
import { invalid } from '../../spec/faults.ts';
import { quote } from '../../spec/go-text.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import { type Command, command, field } from './command.ts';
import { objectNotFound } from './faults.ts';

const specType = struct('ClientSpec', {
  Name: always(textType()),
  Labels: always(stringMap),
  Allow: always(listType(textType())),
  PublicKey: omitEmpty(textType()),
});
const nameForm = /^[a-zA-Z0-9](?:[\w.-]{0,62}[a-zA-Z0-9])?$/;

/** Registers a bus client with its permissions. The caller issues the certificate. */
export const clientCreate: Command = command(
  'client.create',
  { spec: field.raw },
  (view, ctx, body) => {
    const spec = decode(specType, body.spec, '');
    const { Name, Allow } = spec;
    if (!nameForm.test(Name))
      throw invalid(
        `invalid name ${quote(Name)}: use at most 64 of a-z, A-Z, 0-9, "-", "_" and "."`,
      );
    checkPermissions(Allow);
    if (spec.PublicKey !== undefined) {
      requireFeature(view, teamsLevel, 'SSH keys');
      checkKey(view, spec);
    }
    const [same] = view.where('client', 'name', Name.toLowerCase());
    if (same !== undefined) throw new Fault('AlreadyExists', `client ${Name} already exists`);
    if (isServiceClientName(view, Name))
      throw new Fault(
        'AlreadyExists',
        `client ${Name} already exists: the service of that name has, or had before its last update, the label ${clientLabel}`,
      );
    const id = ctx.newId();
    return { changes: [{ op: 'put', kind: 'client', object: { id, spec } }], result: { id } };
  },
);

/** Temporarily blocks a client that sends too much, and closes its connections. If the client is a service, only that task is blocked. */
export const clientBar: Command = command('client.bar', { id: field.id }, (view, { now }, body) => {
  const client = clientOf(view, body.id);
  // other managers may have sent the same command
  if (client === undefined || isBarred(client, now)) return { changes: [], result: {} };
  const barredUntil = now + limits.clientBarredMs;
  if (view.task(body.id) !== undefined)
    return { changes: [patchOf('task', body.id, { barredUntil })], result: {} };
  return {
    changes: [{ op: 'put', kind: 'client', object: { ...client, barredUntil } }],
    result: {},
  };
});

/** Removes a bus client and its persisted actors, which closes its connections and revokes its certificate. */
export const clientRemove: Command = command(
  'client.remove',
  { id: field.id },
  (view, _ctx, { id }) => {
    if (view.get('client', id) === undefined) throw objectNotFound('client', id);
    const actors = [...view.where('actor', 'client', id)].map(
      (actor): Change => ({ op: 'delete', kind: 'actor', id: actor.id }),
    );
    return { changes: [{ op: 'delete', kind: 'client', id }, ...actors], result: {} };
  },
);
