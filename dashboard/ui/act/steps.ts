import type { Action, PlannedTask, Preview } from '../../model/protocol.ts';
import { many } from '../../model/words.ts';

const NAMES_MAX = 3;

/** `web.7 on node-04, web.8 on node-21` */
function listed(
  tasks: readonly PlannedTask[],
  count: number,
  nodeOf: (id: string) => string,
): string {
  const shown = tasks.slice(0, NAMES_MAX).map(({ name, from, to }) => {
    if (from !== undefined && to !== undefined && from !== to)
      return `${name} from ${nodeOf(from)} to ${nodeOf(to)}`;
    const node = to ?? from;
    return node === undefined ? name : `${name} on ${nodeOf(node)}`;
  });
  return `${shown.join(', ')}${count > shown.length ? ' …' : ''}`;
}

export function stepsOf(preview: Preview, nodeOf: (id: string) => string): readonly string[] {
  const { counts, reasons, waiting } = preview;
  const line = (count: number, what: string, tasks: readonly PlannedTask[]): readonly string[] =>
    count === 0 ? [] : [`${many(count, 'task')} ${what}: ${listed(tasks, count, nodeOf)}`];
  const steps = [
    ...line(counts.created, 'will start', preview.created),
    ...line(counts.replaced, 'will be replaced', preview.replaced),
    ...line(counts.removed, 'will stop', preview.removed),
    ...line(counts.waiting, 'will be pending', waiting),
    ...new Set(waiting.map(({ why }) => why)),
    ...reasons,
  ];
  return steps.length > 0 ? steps : ['No task changes'];
}

export function buttonOf(action: Action): string {
  const words = {
    image: 'Update',
    rollback: 'Roll back',
    restart: 'Restart',
    rebalance: 'Rebalance',
    drain: 'Drain',
    pause: 'Pause',
    activate: 'Activate',
  };
  return action.do === 'scale' ? `Scale to ${action.replicas}` : words[action.do];
}
