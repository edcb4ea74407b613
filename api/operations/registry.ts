import { daemonFault, errorText } from '../../domain/common/errors.ts';
import { registryHostFrom, registryHostIn } from '../../domain/spec/image.ts';
import { serverAddressOf, verifyLogin } from '../../engine/registry.ts';
import { okObjects } from '../call.ts';
import { required } from '../resolve.ts';
import { forward, type Handlers } from './handler.ts';

export const registryHandlers: Handlers = {
  async 'registry.list'({ swarm }, request) {
    request.filters.allow();
    return okObjects((await swarm.read()).list('registry'), request, ({ id, username, meta }) => ({
      ID: id,
      Username: username,
      UpdatedAt: new Date(meta.updatedAt).toISOString(),
    }));
  },
  /** Stores a registry login. The engine verifies it first, so that a wrong credential never replaces one that works. */
  async 'registry.login'(deps, { id: server, username, password }, caller) {
    const id = registryHostFrom(server);
    const login = { username, password, serveraddress: serverAddressOf(id) };
    await verifyLogin(deps.engine, login).catch((error: unknown) => {
      throw daemonFault(
        'InvalidArgument',
        `login to ${id} failed, and nothing was changed: ${errorText(error)}`,
      );
    });
    // the engine needs the padding that Node.js omits from base64url
    const auth = Buffer.from(JSON.stringify(login))
      .toString('base64')
      .replaceAll('+', '-')
      .replaceAll('/', '_');
    return forward('registry.login')(deps, { id, username, auth }, caller);
  },
  async 'registry.logout'(deps, { id: server }, caller) {
    const view = await deps.swarm.read();
    const { id } = required('registry', server, view.get('registry', registryHostIn(server) ?? ''));
    return forward('registry.logout')(deps, { id }, caller);
  },
};
