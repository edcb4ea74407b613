import { descriptionFrom } from '../../../bus/description.ts';
import { taskStatusFrom } from '../../../bus/protocol.ts';
import type { ObjectOf } from '../../../domain/store/kinds/table.ts';
import type { Node, TaskStatus } from '../../../domain/model/objects.ts';
import { printableText } from '../../../domain/common/printable.ts';
import type { Change } from '../../../domain/store/changes.ts';

/**
 * Receives the name of a field that was left out. Versions before the checks of nodes' messages may have committed malformed fields.
 * All managers leave them out in the same way, from journal, log and checkpoints; the node's next hello repairs them.
 */
export type LeftOut = (what: string) => void;
type Fields = Partial<Omit<Node, 'meta'>>;

/** Returns a change without the malformed node and task status fields that old versions may have committed. */
export function sanitizedChange(change: Change, leftOut: LeftOut): Change {
  if (change.kind === 'node' && change.op === 'put')
    return { ...change, object: sanitizedNode(change.object.id, change.object, leftOut) };
  if (change.kind === 'node' && change.op === 'patch')
    return { ...change, fields: sanitizedNode(change.id, change.fields as Fields, leftOut) };
  if (change.kind === 'task' && change.op === 'patch' && change.fields.status !== undefined)
    return {
      ...change,
      fields: { ...change.fields, status: sanitizedStatus(change.fields.status) },
    };
  return change;
}

export function sanitizedObjects<
  T extends { readonly [K in 'node' | 'task']: readonly ObjectOf[K][] },
>(objects: T, leftOut: LeftOut): T {
  return {
    ...objects,
    node: objects.node.map((node) => sanitizedNode(node.id, node, leftOut)),
    task: objects.task.map((task) => ({ ...task, status: sanitizedStatus(task.status) })),
  };
}

function sanitizedNode<T extends Fields>(id: string, fields: T, leftOut: LeftOut): T {
  const { description: given, status } = fields;
  const description = given === undefined ? undefined : descriptionFrom(given);
  if (given !== undefined && description === undefined) leftOut(`description of node ${id}`);
  return {
    ...fields,
    ...('description' in fields && { description }),
    // The message comes from the node's agent or engine, and the address from the node.
    ...(status !== undefined && {
      status: { ...status, message: textOf(status.message), addr: textOf(status.addr) },
    }),
  };
}

/** The last time that RFC 3339 can express (a year of four digits), ms. */
const lastMs = Date.UTC(9999, 11, 31);

/** Leaves out unreadable fields. The state of the task itself was always checked. */
function sanitizedStatus(status: TaskStatus): TaskStatus {
  const isTime = Number.isFinite(status.at) && status.at >= 0 && status.at <= lastMs;
  const timed = isTime ? status : { ...status, at: 0 };
  const read = taskStatusFrom(timed);
  if (read !== undefined) return read;
  const { state, at, message, err } = timed;
  return { state, at, message: textOf(message), ...(err !== undefined && { err: textOf(err) }) };
}

const textOf = (value: unknown): string => (typeof value === 'string' ? printableText(value) : '');
