import { limits } from '../../common/limits.ts';
import { type Change, patchNode, patchOf } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';

/**
 * Handles repeated failures of the leader's session with a node. The node becomes `unknown`, with the reason as its message, so it gets
 * no new tasks and keeps those that it has. Tasks that it has not received show the reason, too. The next session makes the node ready
 * again, and its reports replace the messages of the tasks.
 * @param reason error of the session
 */
export function sessionFailed(
  view: View,
  nodeId: string,
  reason: string,
  now: number,
): readonly Change[] {
  const node = view.node(nodeId);
  if (node === undefined || node.status.state === 'down') return [];
  const message = `the leader cannot hold a session with this node: ${reason}`;
  const text = message.slice(0, limits.statusTextLengthMax);
  const changes: Change[] = [];
  if (node.status.state !== 'unknown' || node.status.message !== text)
    changes.push(
      patchNode(nodeId, { status: { ...node.status, state: 'unknown', message: text } }),
    );
  for (const { id, status } of view.tasksOfNode(nodeId)) {
    if (changes.length >= limits.planChangesMax) break; // the next failure continues from here
    if (status.state === 'assigned' && status.err !== text)
      changes.push(patchOf('task', id, { status: { ...status, at: now, err: text } }));
  }
  return changes;
}
