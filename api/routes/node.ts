import type { Node } from '../../domain/model/objects.ts';
import { nodeReasons } from '../../domain/orchestration/planners/reasons.ts';
import { nodeSpecFrom } from '../../domain/spec/node.ts';
import { type Deps, type ObjectActions, ok, okObjects, type Routes } from '../call.ts';
import { HttpError } from '../http/errors.ts';
import type { Filters } from '../http/filters.ts';
import { untilPromoted, untilReleased } from '../promotion.ts';
import { findNode, getNode, unknownObject } from '../resolve.ts';
import { disconnectSignal } from '../http/sink.ts';
import { reasonsOr } from '../view/meta.ts';
import { explainedNode, nodeView } from '../view/node.ts';
import { readDescription, readNodeSpec } from '../view/readable.ts';
import { okOrWarnings } from './notice.ts';
import { objectRoutes } from './objects.ts';

export const nodeRoutes = (deps: Deps): Routes => ({
  ...objectRoutes(deps, 'node', nodeActions),
  'DELETE /nodes/{id}': async ({ res, query, id, caller }) => {
    query.check();
    return nodeActions.remove(
      deps,
      caller,
      id,
      disconnectSignal(res, deps.closing),
      query.flag('force'),
    );
  },
});

export const nodeActions: Omit<ObjectActions, 'create'> = {
  async list({ swarm }, request) {
    const { filters } = request;
    const view = await swarm.read();
    filters.allow('id', 'label', 'membership', 'name', 'node.label', 'role');
    const roles = enumFilterValues(filters, 'role', ['worker', 'manager']);
    const memberships = enumFilterValues(filters, 'membership', ['pending', 'accepted']);
    const leader = swarm.leaderId();
    const found = [...view.list('node')]
      .filter((node) => matches(filters, node))
      .filter((node) => roles === undefined || roles.includes(node.role))
      // every node is accepted
      .filter(() => memberships === undefined || memberships.includes('accepted'));
    return okObjects(found, request, (node) => nodeView(node, leader));
  },

  async show({ swarm }, word) {
    const view = await swarm.read();
    const node = getNode(view, word);
    const reasons = reasonsOr(() => nodeReasons(view, node, Date.now()));
    return ok(explainedNode(nodeView(node, swarm.leaderId()), reasons));
  },

  async update({ swarm }, caller, { id: word, version, spec }, signal) {
    const node = findNode(await swarm.read(), word);
    if (node === undefined) {
      // Docker checks the spec before it looks for the node.
      nodeSpecFrom(spec);
      throw unknownObject('node', word);
    }
    const result = await swarm.command('node.update', { id: node.id, version, spec, ...caller });
    // `node` is from before the update, so a worker may just have been promoted. If it was not promoted, the wait returns at once.
    if (node.spec.Role === 'worker') await untilPromoted(swarm, node.id, signal);
    return okOrWarnings(result);
  },

  async remove({ swarm }, caller, word, signal, force = false) {
    const { id, spec, status } = getNode(await swarm.read(), word);
    // The node may just have been demoted. It can be removed only once the state log works without it.
    if (spec.Role === 'worker' && (force || status.state !== 'ready'))
      await untilReleased(swarm, id, signal);
    return okOrWarnings(await swarm.command('node.remove', { id, force, ...caller }));
  },
};

function matches(filters: Filters, { id, spec, description: stored }: Node): boolean {
  const description = stored === undefined ? undefined : readDescription(stored);
  const needsDescription = filters.get('name').length > 0 || filters.get('label').length > 0;
  if (description === undefined && needsDescription) return false;
  return (
    filters.prefix('id', id) &&
    filters.prefix('name', description?.hostname ?? '') &&
    filters.labels('label', description?.engine.labels ?? {}) &&
    filters.labels('node.label', readNodeSpec(spec).Labels)
  );
}

/** Returns the lower-case values of a filter with fixed choices, or undefined if it is not used. Throws for an unknown value. */
export function enumFilterValues(
  filters: Filters,
  key: string,
  known: readonly string[],
): string[] | undefined {
  const values = filters.get(key).filter((value) => value !== '');
  const unknown = values.find((value) => !known.includes(value.toLowerCase()));
  if (unknown !== undefined) throw new HttpError(500, `Invalid ${key} filter: '${unknown}'`);
  return values.length === 0 ? undefined : values.map((value) => value.toLowerCase());
}
