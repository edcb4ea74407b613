import { overlayFor, rangesFor } from '../../orchestration/allocator/subnets.ts';
import { Fault } from '../../common/errors.ts';
import { isOverlay } from '../../model/network.ts';
import type { Network } from '../../model/objects.ts';
import { usesMesh } from '../../model/ports.ts';
import { specsInUse } from '../../orchestration/planners/gates.ts';
import { checkLabelNames } from '../../spec/labels/known.ts';
import { existsFault, networkPluginIn, networkSpecFrom } from '../../spec/network.ts';
import { clusterNetworks } from '../../spec/networks.ts';
import type { View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import { type Command, command, field, specFields } from './command.ts';
import { existing } from './faults.ts';

/**
 * Creates a network. The spec is the body of Docker's `POST /networks/create`.
 * The returned ID is '' for a network that a plugin creates on one node only.
 */
export const networkCreate: Command = command('network.create', specFields, (view, ctx, body) => {
  const { networkPlugin } = ctx;
  const given = [body.spec, body.apiVersion] as const;
  const spec = networkSpecFrom(...given, networkPlugin?.name);
  if (networkPlugin?.isGlobal === false && networkPluginIn(...given)?.isForSwarm === false)
    return { changes: [], result: { id: '', warning: '' } };
  checkLabelNames('network', spec.Labels);
  const [same] = view.where('network', 'name', spec.Name);
  if (same !== undefined) throw existsFault(spec.Name);
  const [ingress] = spec.Ingress ? view.where('network', 'ingress', 'ingress') : [];
  if (ingress !== undefined)
    throw new Fault('AlreadyExists', `ingress network (${ingress.id}) is already present`);
  const object = {
    id: ctx.newId(),
    spec,
    ...(isOverlay(spec) && { overlay: overlayFor(view, spec) }),
    ...(networkPlugin?.isGlobal === true && { plugin: { ranges: rangesFor(view, spec) } }),
  };
  return {
    changes: [{ op: 'put', kind: 'network', object }],
    result: { id: object.id, warning: '' },
  };
});

/** Removes an unused network. Containers that are still stopping keep it on their nodes until they have exited. */
export const networkRemove: Command = command(
  'network.remove',
  { id: field.id },
  (view, _ctx, { id }) => {
    const network = existing('network', id, view.get('network', id));
    requireUnused(view, network);
    return { changes: [{ op: 'delete', kind: 'network', id }], result: {} };
  },
);

function requireUnused(view: View, { id, spec }: Network): void {
  const refuse = (text: string): never => {
    throw new Fault('FailedPrecondition', text);
  };
  for (const service of view.list('service')) {
    if (spec.Ingress && usesMesh(service.spec.EndpointSpec))
      refuse(`ingress network cannot be removed because service ${service.id} depends on it`);
    if (specsInUse(service).some((one) => clusterNetworks(one.TaskTemplate).includes(id)))
      refuse(`network ${id} is in use by service ${service.id}`);
  }
  if (spec.Ingress) return;
  // tasks of earlier versions count; those of removed services are already stopping
  for (const task of view.list('task'))
    if (
      isWanted(task.desired) &&
      !isTerminal(task.status.state) &&
      clusterNetworks(task.spec).includes(id) &&
      view.service(task.serviceId) !== undefined
    )
      refuse(`network ${id} is in use by task ${task.id}`);
}
