import { Fault } from '../../common/errors.ts';
import type { Task } from '../../model/objects.ts';
import { shellWord } from '../../common/shell.ts';
import { invalid } from '../../spec/faults.ts';
import { adoptedVolumeFrom, volumeAvailabilityFrom, volumeSpecFrom } from '../../spec/volume.ts';
import type { View } from '../../store/view.ts';
import { type Command, command, field, specFields } from './command.ts';
import { checkSpecVersion, existing, objectNotFound } from './faults.ts';

/** Creates a CSI cluster volume. The spec is the body of Docker's `POST /volumes/create`, with `ClusterVolume` to adopt an existing one. */
export const volumeCreate: Command = command('volume.create', specFields, (view, ctx, body) => {
  const spec = volumeSpecFrom(body.spec, body.apiVersion);
  const missing = (spec.Secrets ?? []).flatMap(({ Secret }) =>
    view.get('secret', Secret) === undefined ? [Secret] : [],
  );
  if (missing.length > 0)
    throw invalid(`secret${missing.length > 1 ? 's' : ''} not found: ${missing.join(', ')}`);
  const [same] = view.where('volume', 'name', spec.Name);
  if (same !== undefined) throw new Fault('Unknown', 'name conflicts with an existing object');
  const adopted = adoptedVolumeFrom(body.spec, body.apiVersion);
  if (adopted !== undefined && view.get('volume', adopted.id) !== undefined)
    throw new Fault('AlreadyExists', `volume ${adopted.id} already exists`);
  for (const { nodeId } of adopted?.publications ?? [])
    if (view.node(nodeId) === undefined) throw objectNotFound('node', nodeId);
  const object = { id: ctx.newId(), publications: [], ...adopted, spec };
  return { changes: [{ op: 'put', kind: 'volume', object }], result: { id: object.id } };
});

/** Changes the availability of a CSI cluster volume. The spec is the body of Docker's `PUT /volumes/{name}`. */
export const volumeUpdate: Command = command(
  'volume.update',
  { id: field.id, version: field.whole, ...specFields },
  (view, _ctx, body) => {
    const known = existing('volume', body.id, view.get('volume', body.id));
    const Availability = volumeAvailabilityFrom(body.spec, body.apiVersion);
    checkSpecVersion(known, body.version);
    const fields = {
      spec: { ...known.spec, Availability: Availability ?? known.spec.Availability },
    };
    return { changes: [{ op: 'patch', kind: 'volume', id: known.id, fields }], result: {} };
  },
);

/**
 * Marks a CSI cluster volume for removal by its plugin. With `force`, the cluster forgets it without calling the plugin.
 * Even that is refused while a task uses it, because a new volume of that name would be the same storage, mounted on another node.
 */
export const volumeRemove: Command = command(
  'volume.remove',
  { id: field.id, force: field.flag },
  (view, _ctx, body) => {
    const { id, spec, publications } = existing('volume', body.id, view.get('volume', body.id));
    if (body.force) {
      const user = [...view.where('task', 'volume', id)].find((task) => isOnLiveNode(view, task));
      if (user !== undefined)
        throw new Fault(
          'FailedPrecondition',
          `volume is still in use by service ${user.serviceName}: stop its tasks first, with docker volume update --availability drain ${shellWord(spec.Name)}`,
        );
      return { changes: [{ op: 'delete', kind: 'volume', id }], result: {} };
    }
    if (publications.length > 0) throw new Fault('FailedPrecondition', 'volume is still in use');
    return {
      changes: [{ op: 'patch', kind: 'volume', id, fields: { isRemoved: true } }],
      result: {},
    };
  },
);

const isOnLiveNode = (view: View, { nodeId }: Task): boolean =>
  (view.node(nodeId)?.status.state ?? 'down') !== 'down';
