import { Fault } from '../../domain/errors.ts';
import { readJson } from '../http/body.ts';
import { type Caller, type Deps, ok, type Routes, type RouteReply } from '../call.ts';
import { mergePatch } from '../http/merge-patch.ts';
import { getService } from '../resolve.ts';
import { serviceView } from '../view/service.ts';

/** How often a change is decided again because another client has changed the service meanwhile. */
const triesMax = 10;

/** Changes of services without their whole spec; natswarm's own. */
export const servicePatchRoutes = (deps: Deps): Routes => ({
  'POST /natswarm/services/{id}/patch': async (call) =>
    patchService(deps, call.caller, call.id, await readJson(call.req)),
  'POST /natswarm/services/{id}/rollback': (call) => rollBackService(deps, call.caller, call.id),
});

/** @param patch a JSON merge patch of the spec */
export const patchService = (
  deps: Deps,
  caller: Caller,
  word: string,
  patch: unknown,
): Promise<RouteReply> => change(deps, caller, word, (spec) => ({ spec: mergePatch(spec, patch) }));

export const rollBackService = (deps: Deps, caller: Caller, word: string): Promise<RouteReply> =>
  change(deps, caller, word, () => ({ rollback: 'previous' }));

async function change(
  { swarm }: Deps,
  caller: Caller,
  word: string,
  asked: (spec: object) => object,
): Promise<RouteReply> {
  for (let tries = 1; ; tries++) {
    const service = getService(await swarm.read(), word);
    const { Spec: spec, Version } = serviceView(service);
    const as = { id: service.id, version: Version.Index, registryAuthFrom: 'spec' };
    try {
      await swarm.command('service.update', { ...as, spec, ...asked(spec), ...caller });
      return ok({ ID: service.id });
    } catch (error) {
      if (!isOutdated(error) || tries === triesMax) throw error;
    }
  }
}

const isOutdated = (error: unknown): boolean =>
  error instanceof Fault && error.message.includes('update out of sequence');
