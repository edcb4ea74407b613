import { getService } from '../resolve.ts';
import { forward, type Handlers, responseOf } from './handler.ts';

/** The operations of `natswarm run`. `container.remove` needs no handler. */
export const containerHandlers: Handlers = {
  async 'container.run'(deps, request, caller) {
    const { id } = getService(await deps.swarm.read(), request.id);
    return forward('container.run')(deps, { ...request, id }, caller);
  },

  // The command has no sender, so that renewals do not fill the audit log.
  'container.attend': async ({ swarm }, request) =>
    responseOf(await swarm.command('container.attend', request)),
};
