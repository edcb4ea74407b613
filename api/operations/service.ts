import { Fault } from '../../domain/errors.ts';
import type { Caller, Deps } from '../call.ts';
import { mergePatch } from '../http/merge-patch.ts';
import { getService } from '../resolve.ts';
import { serviceView } from '../view/service.ts';
import type { Handlers } from './handler.ts';

/** How often a change is decided again because another client has changed the service meanwhile. */
const triesMax = 10;

/** Changes of services without their whole spec. */
export const serviceHandlers: Handlers = {
  'service.patch': (deps, { id, patch }, caller) => change(deps, caller, id, patched(patch)),
  'service.scale': (deps, { id, replicas }, caller) =>
    change(deps, caller, id, patched({ Mode: { Replicated: { Replicas: replicas } } })),
  'service.rollback': (deps, { id }, caller) =>
    change(deps, caller, id, () => ({ rollback: 'previous' })),
  async 'service.load'({ swarm }, { id: word, load }, caller) {
    const { id } = getService(await swarm.read(), word);
    await swarm.command('service.load', { id, load, ...caller });
    return { ID: id };
  },
};

const patched =
  (patch: object) =>
  (spec: object): object => ({ spec: mergePatch(spec, patch) });

async function change(
  { swarm }: Deps,
  caller: Caller,
  word: string,
  asked: (spec: object) => object,
): Promise<{ readonly ID: string }> {
  for (let tries = 1; ; tries++) {
    const service = getService(await swarm.read(), word);
    const { Spec: spec, Version } = serviceView(service);
    const as = { id: service.id, version: Version.Index, registryAuthFrom: 'spec' };
    try {
      await swarm.command('service.update', { ...as, spec, ...asked(spec), ...caller });
      return { ID: service.id };
    } catch (error) {
      if (!isOutdated(error) || tries === triesMax) throw error;
    }
  }
}

const isOutdated = (error: unknown): boolean =>
  error instanceof Fault && error.message.includes('update out of sequence');
