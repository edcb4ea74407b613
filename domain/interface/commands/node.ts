import { Fault } from '../../common/errors.ts';
import { levelOf } from '../../store/format/levels.ts';
import { limits } from '../../common/limits.ts';
import { majorityOf } from '../../common/majority.ts';
import { countsForQuorum, isVoter } from '../../managers/membership/form.ts';
import { isOutdated } from '../../model/node-state.ts';
import type { Node, Task } from '../../model/objects.ts';
import type { NodeSpec } from '../../model/spec.ts';
import { shellWord } from '../../common/shell.ts';
import { checkLabelNames } from '../../spec/labels/known.ts';
import { nodeSpecFrom } from '../../spec/node.ts';
import type { Change } from '../../store/changes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';
import { nodeLossNote, nodeWarnings, withNote } from '../../volumes/discovery/consequences.ts';
import { abandonedOn } from '../../volumes/discovery/host-paths.ts';
import { unpinScaledAway } from '../../volumes/discovery/scaled-away.ts';
import { conditionOf } from '../../orchestration/volume-placement/notices.ts';
import { type Command, type CommandContext, command, field } from './command.ts';
import { checkSpecVersion, existing } from './faults.ts';

/** Refuses to demote the last manager, or one that the quorum needs, as Swarm does. */
function checkDemotion(view: View, node: Node): void {
  let staying = 0;
  let voters = 0;
  let reachable = 0;
  for (const other of view.list('node')) {
    if (other.id === node.id) continue;
    if (other.spec.Role === 'manager' && other.manager?.leaving !== true) staying += 1;
    if (!isVoter(other)) continue;
    voters += 1;
    if (countsForQuorum(other)) reachable += 1;
  }
  if (staying === 0)
    throw new Fault('FailedPrecondition', 'attempting to demote the last manager of the swarm');
  if (isVoter(node) && reachable < majorityOf(voters))
    throw new Fault(
      'FailedPrecondition',
      "can't remove member from the raft: this would result in a loss of quorum",
    );
}

/** Refuses to promote a node whose natswarm is too old. A node that is down may have been upgraded, so it is checked when it enrolls. */
function checkPromotion(view: View, node: Node): void {
  const { id, status, description } = node;
  const [needed, supported] = [levelOf(view.cluster()), levelOf(description)];
  const isConnected = status.state === 'ready' || isOutdated(node);
  if (!isConnected || description === undefined || supported >= needed) return;
  throw new Fault(
    'FailedPrecondition',
    `node ${description.hostname} is too old to be a manager: the swarm is at feature level ${needed}, and its natswarm supports at most level ${supported}. Run "natswarm node upgrade ${shellWord(id)}" first`,
  );
}

/**
 * Returns the node's actual role after an update; `spec.Role` is the desired one. It changes at once, except that a demoted manager
 * keeps its role until the leader has removed it from the group that replicates the log.
 */
function roleAfter(node: Node, spec: NodeSpec): Pick<Node, 'role'> {
  const stays = spec.Role === 'worker' && node.manager !== undefined;
  return { role: stays ? node.role : spec.Role };
}

/** Replaces a node's spec, which may promote, demote, pause or drain it. */
export const nodeUpdate: Command = command(
  'node.update',
  { id: field.id, spec: field.raw, version: field.whole },
  (view, _ctx, body) => {
    const spec = nodeSpecFrom(body.spec);
    const node = existing('node', body.id, view.node(body.id));
    checkLabelNames('node', spec.Labels, node.spec.Labels);
    if (node.spec.Role === 'manager' && spec.Role === 'worker') checkDemotion(view, node);
    if (node.role === 'worker' && spec.Role === 'manager') checkPromotion(view, node);
    checkSpecVersion(node, body.version);
    const fields = { spec, ...roleAfter(node, spec) };
    const isChanged = spec.Availability !== node.spec.Availability;
    const isPausedOrDrained = isChanged && spec.Availability !== 'active';
    const result = isPausedOrDrained
      ? nodeWarnings(view, node.id, conditionOf({ ...node, spec }), spec.Availability === 'drain')
      : {};
    return { changes: [{ op: 'patch', kind: 'node', id: node.id, fields }], result };
  },
);

/** Lets the replicas that host paths pin to a paused or drained node run elsewhere, without their files. */
export const nodeAbandon: Command = command(
  'node.abandon',
  { id: field.id },
  (view, _ctx, { id }) => {
    const node = existing('node', id, view.node(id));
    if (node.spec.Availability === 'active')
      throw new Fault(
        'FailedPrecondition',
        `node ${hostOfNode(view, id)} is active: pause it first`,
      );
    return { changes: abandonedOn(view, id), result: { id } };
  },
);

const orphaned = ({ id }: Task, { now }: CommandContext): Change => ({
  op: 'patch',
  kind: 'task',
  id,
  fields: {
    status: {
      state: 'orphaned',
      at: now,
      message: 'Task belonged to a node that has been deleted',
    },
  },
});

/** Ends the tasks of a removed node in the same transaction, because they will not report again. */
function orphans(view: View, nodeId: string, ctx: CommandContext): Change[] {
  const changes: Change[] = [];
  for (const task of view.tasksOfNode(nodeId))
    if (!isTerminal(task.status.state)) changes.push(orphaned(task, ctx));
  if (changes.length >= limits.transactionChangesMax)
    throw new Fault(
      'FailedPrecondition',
      `node ${nodeId} has too many tasks (${changes.length}) to be removed at once; drain it first`,
    );
  return changes;
}

/**
 * Removes a node, and marks its unfinished tasks as orphaned. It refuses, in this order:
 * - a manager;
 * - a node that is ready, unless `force` is set;
 * - a demoted manager that has not left the state log yet.
 * Replicas that were scaled away stop waiting for their data on the node (`unpinScaledAway`).
 */
export const nodeRemove: Command = command(
  'node.remove',
  { id: field.id, force: field.flag },
  (view, ctx, body) => {
    const { id, spec, role, status } = existing('node', body.id, view.node(body.id));
    const refuse = (text: string): Fault =>
      new Fault('FailedPrecondition', withNote(text, nodeLossNote(view, id)));
    if (spec.Role === 'manager')
      throw refuse(
        `node ${id} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal`,
      );
    if (!body.force && status.state === 'ready')
      throw refuse(`node ${id} is not down and can't be removed`);
    // the log's group would keep a server that can no longer connect, and a group of two would lose its majority
    if (role === 'manager')
      throw new Fault(
        'FailedPrecondition',
        `node ${id} is being demoted: the state log still needs it. See "docker node inspect" of the managers, and try again`,
      );
    const changes: Change[] = [...orphans(view, id, ctx), { op: 'delete', kind: 'node', id }];
    return {
      changes: [...changes, ...unpinScaledAway(view, id)].slice(0, limits.transactionChangesMax),
      result: nodeWarnings(view, id, 'removed'),
    };
  },
);
