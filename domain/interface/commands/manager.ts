import { Fault } from '../../common/errors.ts';
import { levelOfUnversioned, levelOf, levelText } from '../../store/format/levels.ts';
import { limits } from '../../common/limits.ts';
import { isStart } from '../../managers/membership/starts.ts';
import type { Node } from '../../model/objects.ts';
import { patchNode } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { type Command, command, field, textFields } from './command.ts';
import { existing } from './faults.ts';

/** `host:port`; IPv6 in brackets. */
const endpoint = /^(\[[0-9a-f:.]{2,45}\]|[0-9A-Za-z.-]{1,253}):\d{1,5}$/;

function managerOf(view: View, id: string): Node {
  const node = existing('node', id, view.node(id));
  if (node.role !== 'manager' || node.spec.Role !== 'manager')
    throw new Fault('PermissionDenied', `node ${id} has not been promoted to manager`);
  return node;
}

/**
 * Records a manager's addresses and the feature level that it supports. A new manager does not vote until `manager.seated`.
 */
export const managerEnroll: Command = command(
  'manager.enroll',
  { featureLevel: field.raw, ...textFields('nodeId', 'addr', 'bus', 'route') },
  (view, _ctx, body) => {
    const node = managerOf(view, body.nodeId);
    const { addr, bus, route } = body;
    for (const name of ['addr', 'bus', 'route'] as const)
      if (!endpoint.test(body[name]))
        throw new Fault('InvalidArgument', `manager.enroll: "${name}" must be host:port`);
    const featureLevel = reportedLevel(view, body.featureLevel);
    const previous = node.manager;
    const isKnown = previous?.addr === addr && previous.bus === bus && previous.route === route;
    if (isKnown && levelOf(previous) === featureLevel) return { changes: [], result: {} };
    const reported = { addr, bus, route, featureLevel };
    const managerInfo =
      previous === undefined
        ? { ...reported, joining: true as const, reachability: 'unknown' as const }
        : { ...previous, ...reported };
    return { changes: [patchNode(node.id, { manager: managerInfo })], result: {} };
  },
);

/** Returns a manager's reported feature level. Throws if that is below the cluster's level: the manager could not read the log. */
function reportedLevel(view: View, given: unknown = levelOfUnversioned): number {
  if (!Number.isSafeInteger(given) || Number(given) < levelOfUnversioned)
    throw new Fault('InvalidArgument', 'manager.enroll: "featureLevel" must be a whole number');
  const level = Number(given);
  const needed = levelOf(view.cluster());
  if (level < needed)
    throw new Fault('FailedPrecondition', `${levelText(needed, level)}: install a newer one`);
  return level;
}

/** Makes a joining manager a voter. The joining manager sends this command once it has the state and follows the log. */
export const managerSeated: Command = command(
  'manager.seated',
  { nodeId: field.text },
  (view, _ctx, body) => {
    const node = managerOf(view, body.nodeId);
    const { manager } = node;
    if (manager === undefined)
      throw new Fault('FailedPrecondition', `node ${node.id} has not reported its address`);
    if (manager.joining === undefined) return { changes: [], result: {} };
    const { joining: _, ...rest } = manager;
    return {
      changes: [patchNode(node.id, { manager: { ...rest, reachability: 'reachable' } })],
      result: {},
    };
  },
);

/** Records the `number`th start of a manager's nats-server, with an optional notice for operators. */
export const managerStarted: Command = command(
  'manager.started',
  { number: field.raw, ...textFields('nodeId', 'id', 'notice') },
  (view, _ctx, body) => {
    const node = managerOf(view, body.nodeId);
    const start = { number: body.number as number, id: body.id };
    if (!isStart(start))
      throw new Fault('InvalidArgument', 'manager.started: "number" and "id" must name a start');
    const notice = body.notice.slice(0, limits.statusTextLengthMax);
    const { manager } = node;
    if (manager === undefined)
      throw new Fault('FailedPrecondition', `node ${node.id} has not reported its address`);
    const { start: before, notice: previousNotice = '', ...rest } = manager;
    if (before?.number === start.number && before.id === start.id && previousNotice === notice)
      return { changes: [], result: {} };
    const managerInfo = { ...rest, start, ...(notice !== '' && { notice }) };
    return { changes: [patchNode(node.id, { manager: managerInfo })], result: {} };
  },
);
