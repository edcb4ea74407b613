import type { Action, PlannedTask, Preview, Rollback } from '../../model/protocol.ts';
import { many, tagOf } from '../../model/words.ts';

/** The texts of the action dialog: what a preview predicts, and the labels of buttons. */

const NAMES_MAX = 3;

/** Lists the first few tasks with their nodes: `web.7 on node-04, web.8 on node-21`. */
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
  // the node that a pending task leaves would read as the place where it waits
  const pending = waiting.map(({ name, to }) => ({ name, ...(to !== undefined && { to }) }));
  const steps = [
    ...line(counts.created, 'will start', preview.created),
    ...line(counts.replaced, 'will be replaced', preview.replaced),
    ...line(counts.removed, 'will stop', preview.removed),
    ...line(counts.waiting, 'will be pending', pending),
    ...new Set(waiting.map(({ why }) => why)),
    ...reasons,
  ];
  return steps.length > 0 ? steps : ['No task changes'];
}

export function buttonOf(action: Action): string {
  const words = {
    image: 'Update',
    rollback: 'Roll back',
    'release-rollback': 'Roll back',
    restart: 'Restart',
    rebalance: 'Rebalance',
    drain: 'Drain',
    pause: 'Pause',
    activate: 'Activate',
  };
  return action.do === 'scale' ? `Scale to ${action.replicas}` : words[action.do];
}

/**
 * Returns a title that names what a rollback changes: `Roll back to 2.4.0`, `Roll back to 3 tasks`, `Roll back Env, Labels`.
 * @param current the service's image, with its digest
 */
export function rollbackTitle({ image, replicas, fields }: Rollback, current: string): string {
  const targets = [
    ...(image === undefined ? [] : [imageWords(image, current)]),
    ...(replicas === undefined ? [] : [many(replicas, 'task')]),
  ];
  const more = fields.length > NAMES_MAX ? ` and ${fields.length - NAMES_MAX} more` : '';
  const others = fields.slice(0, NAMES_MAX).join(', ') + more;
  if (targets.length === 0) return `Roll back ${others || '(no changes)'}`;
  return `Roll back to ${targets.join(', ')}${others && `, with earlier ${others}`}`;
}

/** Returns the part of an image's name that differs from the current one: its repository, its tag or its digest. */
function imageWords(image: string, current: string): string {
  const [name = '', digest = ''] = image.split('@');
  const repositoryOf = (one: string): string => one.replace(/@.*/, '').replace(/:[^:/]+$/, '');
  if (repositoryOf(image) !== repositoryOf(current)) return name;
  if (tagOf(image) !== tagOf(current)) return tagOf(image);
  return digest === ''
    ? `${tagOf(image)} without a digest`
    : `${tagOf(image)}@${digest.slice(0, 19)}`;
}
