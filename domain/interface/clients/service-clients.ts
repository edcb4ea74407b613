/** Rules for services whose tasks are bus clients. */
import { Fault } from '../../common/errors.ts';
import { runsPlugin } from '../../model/plugin.ts';
import { usesMesh } from '../../model/ports.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { templateFrom } from '../../model/template.ts';
import { specDifference } from '../../orchestration/planners/dirty.ts';
import { sameData } from '../../common/same-data.ts';
import { shellWord } from '../../common/shell.ts';
import { nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { recordErrorOf } from '../../model/record-error.ts';
import { clientLabel, hasClientLabel, permissionsIn } from '../../spec/labels/client.ts';
import { ownerNameOf } from '../../spec/labels/compose.ts';
import { invalid } from '../../spec/faults.ts';
import type { Change } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { ownerOf, sendersOf } from '../../orchestration/sessions/client-identity.ts';
import { checkPermissions, holdsPermission, rootPermissionsIn } from './permissions.ts';

/**
 * Validates the label that makes a service a bus client.
 * No other client may have the service's name, because actors are addressed by their client's name.
 */
export function checkClientLabel(view: View, { Name, Labels, TaskTemplate }: ServiceSpec): void {
  const allow = permissionsIn(Labels);
  if (allow === undefined) return;
  checkPermissions(allow, `label ${clientLabel}: `);
  if (runsPlugin(TaskTemplate)) throw invalid(`label ${clientLabel} is not supported for plugins`);
  const [same] = view.where('client', 'name', Name.toLowerCase());
  if (same !== undefined)
    throw new Fault(
      'AlreadyExists',
      `label ${clientLabel}: a bus client named ${same.spec.Name} already exists; rename the service, or run "natswarm client rm ${shellWord(same.spec.Name)}"`,
    );
}

/** Reports whether a service uses this name as a bus client. Its previous spec counts too: an automatic rollback cannot be refused. */
export function isServiceClientName(view: View, name: string): boolean {
  const service = view.serviceByName(name);
  if (service === undefined) return false;
  return hasClientLabel(service.previousSpec?.Labels) || ownerOf(view, service.id) !== undefined;
}

/**
 * Throws `PermissionDenied` if a client's command grants permissions that the client lacks. Whoever decides what a service runs, or where,
 * can use its credentials. The changes are checked instead of the request, to cover rollbacks, releases and rotated secrets alike.
 */
export function checkGrants(
  view: View,
  sender: string | undefined,
  changes: readonly Change[],
): void {
  for (const change of changes) {
    if (change.kind !== 'service' || change.op === 'delete') continue;
    const spec = change.op === 'put' ? change.object.spec : change.fields.spec;
    const allow = permissionsIn(spec?.Labels);
    if (spec === undefined || allow === undefined) continue;
    const senders = sendersOf(view, sender);
    if (senders === undefined || runsTheSame(view.serviceByName(spec.Name)?.spec, spec)) continue;
    // If the sender is a service, each of its tasks must hold the permission. A client that no longer exists holds none.
    const unheldPermission = allow.find(
      (word) => senders.length === 0 || !senders.every((one) => holdsPermission(one, word)),
    );
    if (unheldPermission !== undefined)
      throw new Fault(
        'PermissionDenied',
        `${sender} may not create or change service ${spec.Name}: its label ${clientLabel} grants the permission "${unheldPermission}", which this client lacks`,
      );
  }
}

/** Reports whether both specs run the same tasks with the same placement. Labels are compared too, because Go templates can read them. */
function runsTheSame(before: ServiceSpec | undefined, spec: ServiceSpec): boolean {
  if (before === undefined) return false;
  const tasks = templateFrom({ id: '', spec: before, specVersion: 0 });
  // `placement` is true if the placement differs, and `rest` if the tasks differ in more than placement and registry credentials.
  const { rest, placement } = specDifference({ spec }, tasks);
  return !rest && !placement && sameData(before.Labels, spec.Labels);
}

/** Warns if a service that is a bus client has root-equivalent permissions and may run on a worker, or cannot reach the bus. */
export function clientWarnings(view: View, spec: ServiceSpec): readonly string[] {
  const allow = permissionsIn(spec.Labels);
  if (allow === undefined) return [];
  const warnings: string[] = [];
  const root = rootPermissionsIn(allow);
  if (root.length > 0 && mayRunOnWorker(view, spec))
    warnings.push(
      `service ${spec.Name} has root-equivalent permissions (${root.join(', ')}) and can run on a worker: root on that worker would control the swarm. Add the constraint node.role==manager.`,
    );
  const obstacle = obstacleToBus(view, spec);
  if (obstacle !== undefined)
    warnings.push(`tasks of service ${spec.Name} cannot reach the bus: ${obstacle}`);
  return warnings;
}

/**
 * Reports whether the service's constraints allow a worker.
 * A worker that joins later qualifies too, unless a constraint excludes its role or names a manager.
 */
function mayRunOnWorker(view: View, { TaskTemplate }: ServiceSpec): boolean {
  const constraints = parseConstraints(TaskTemplate.Placement?.Constraints ?? []);
  const nodes = [...view.list('node')].filter((node) => recordErrorOf(node) === undefined);
  if (nodes.some((node) => node.role === 'worker' && nodeMatches(constraints, node))) return true;
  // No present worker matches, so look for a constraint that rules out future workers too. A value with '/' is a subnet, not one node.
  return !constraints.some(({ key, operator, value, matches }) => {
    const isEqual = operator === '==';
    if (key.toLowerCase() === 'node.role') return isEqual !== (value.toLowerCase() === 'worker');
    const namesNode = isEqual && /^node\.(?:id|hostname|ip)$/i.test(key) && !value.includes('/');
    return namesNode && nodes.some((node) => node.role === 'manager' && matches(node));
  });
}

const loopback = /^(?:127\.|\[::1\]:|localhost:)/;

/** Returns why the service's tasks cannot reach the bus, or undefined if no reason is known. */
function obstacleToBus(view: View, spec: ServiceSpec): string | undefined {
  // a sidecar uses its owner's networks
  const { TaskTemplate, EndpointSpec } =
    view.serviceByName(ownerNameOf(spec.TaskTemplate) ?? '')?.spec ?? spec;
  const networks = (TaskTemplate.Networks ?? []).map(({ Target }) => Target);
  if (networks.includes('host')) return undefined;
  const isInternal = (id: string): boolean => view.get('network', id)?.spec.Internal === true;
  if (networks.length > 0 && networks.every(isInternal) && !usesMesh(EndpointSpec))
    return 'all their networks are internal. Add a network that is not.';
  const servers = [...view.managers()].flatMap(({ manager }) => manager?.bus ?? []);
  if (servers.length > 0 && servers.every((server) => loopback.test(server)))
    return `the managers advertise a loopback address (${servers.join(', ')}). Use the network host, or advertise another address.`;
  return undefined;
}
