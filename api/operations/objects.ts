import type { Caller, Deps, ObjectActions, RouteReply } from '../call.ts';
import { configActions, secretActions } from '../routes/dependency.ts';
import { networkActions } from '../routes/network.ts';
import { nodeActions } from '../routes/node.ts';
import { serviceActions } from '../routes/service.ts';
import { taskActions } from '../routes/task.ts';
import { forward, type Handlers } from './handler.ts';

interface ObjectOperationRequest {
  readonly id: string;
  readonly version: number;
  readonly spec: object;
}

const bodyOf = async (reply: Promise<RouteReply>): Promise<never> =>
  ((await reply).body ?? {}) as never;

/** Builds the operation handlers for one kind of object from the same actions that its Docker API routes use. */
const handlersOf = (
  noun: string,
  { list, show, create, update, remove }: Partial<ObjectActions>,
): Handlers => ({
  [`${noun}.list`]: list,
  [`${noun}.get`]: show && ((deps: Deps, { id }: ObjectOperationRequest) => bodyOf(show(deps, id))),
  [`${noun}.create`]:
    create &&
    ((deps: Deps, { spec }: ObjectOperationRequest, caller: Caller) =>
      bodyOf(
        create(deps, caller, {
          spec: noun === 'network' ? networkSpec(spec) : spec,
          apiVersion: deps.identity.maxVersion,
        }),
      )),
  [`${noun}.update`]:
    update &&
    ((deps: Deps, { id, version, spec }: ObjectOperationRequest, caller: Caller) =>
      bodyOf(
        update(
          deps,
          caller,
          { id, version, spec, apiVersion: deps.identity.maxVersion },
          deps.closing,
        ),
      )),
  [`${noun}.remove`]:
    remove &&
    ((deps: Deps, { id }: ObjectOperationRequest, caller: Caller) =>
      bodyOf(remove(deps, caller, id, deps.closing))),
});

/**
 * Forces a network spec to swarm scope. All spellings of `Scope` are removed, because field names are case-insensitive and the last one
 * counts.
 */
function networkSpec(spec: object): object {
  const fields = Object.entries(spec).filter(([name]) => name.toLowerCase() !== 'scope');
  return { Driver: 'overlay', ...Object.fromEntries(fields), Scope: 'swarm' };
}

export const objectHandlers: Handlers = {
  ...handlersOf('service', serviceActions),
  ...handlersOf('task', taskActions),
  ...handlersOf('node', nodeActions),
  ...handlersOf('network', networkActions),
  ...handlersOf('secret', secretActions),
  ...handlersOf('config', configActions),
  'secret.rotate': forward('secret.renew'),
  'config.rotate': forward('config.renew'),
};
