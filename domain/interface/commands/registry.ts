import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import { invalid } from '../../spec/faults.ts';
import { registryHostFrom } from '../../spec/image.ts';
import { type Command, command, field } from './command.ts';
import { objectNotFound } from './faults.ts';

/** Stores or replaces the credential for a registry. No service changes. */
export const registryLogin: Command = command(
  'registry.login',
  { id: field.id, username: field.text, auth: field.text },
  (view, _ctx, body) => {
    const id = registryHostFrom(body.id);
    const { username, auth } = body;
    if (!/^[ -~]{1,255}$/.test(username) || !/^[\w=-]{1,16384}$/.test(auth))
      throw invalid('the username or the password is malformed or too long');
    if (
      view.get('registry', id) === undefined &&
      view.count('registry') >= limits.registryLoginsMax
    )
      throw new Fault(
        'ResourceExhausted',
        `a swarm can log in to at most ${limits.registryLoginsMax} registries`,
      );
    return {
      changes: [{ op: 'put', kind: 'registry', object: { id, username, auth } }],
      result: { id },
    };
  },
);

export const registryLogout: Command = command(
  'registry.logout',
  { id: field.id },
  (view, _ctx, body) => {
    const id = registryHostFrom(body.id);
    if (view.get('registry', id) === undefined) throw objectNotFound('registry', id);
    return { changes: [{ op: 'delete', kind: 'registry', id }], result: { id } };
  },
);
