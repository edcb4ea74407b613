import * as v from 'valibot';
import { limits } from '../../common/limits.ts';
import { printableLine } from '../../common/printable.ts';
import { accessChange } from '../../model/access.ts';
import { taskOrEvidence } from '../../store/evidence.ts';
import { levelOf, teamsLevel } from '../../store/format/levels.ts';
import { taskName } from '../../model/objects.ts';
import { type Command, command, field } from './command.ts';

/**
 * Records an exec or a port forward in the audit log. `task` is the container's task, if it has one. `container` and `node` describe any
 * other container. Below the feature level, the command does nothing, because older managers could not read the record.
 */
export const accessNote: Command = command(
  'access.note',
  {
    action: v.picklist(['exec', 'port-forward'], 'exec or port-forward'),
    task: field.text,
    container: field.text,
    node: field.text,
  },
  (view, _ctx, { action, task: taskId, container, node }) => {
    if (levelOf(view.cluster()) < teamsLevel) return { changes: [], result: {} };
    const task = taskOrEvidence(view, taskId);
    const target = task
      ? {
          container: taskName(task),
          service: { id: task.serviceId, name: task.serviceName },
          nodeId: task.nodeId,
        }
      : {
          container: printableLine(container.slice(0, limits.senderLengthMax)),
          ...(view.node(node) && { nodeId: node }),
        };
    return { changes: [accessChange({ action, ...target })], result: {} };
  },
);
