import { daemonFault } from '../domain/common/errors.ts';
import { compareText } from '../domain/common/ids.ts';
import { type Node, type Service, type Task, taskName } from '../domain/model/objects.ts';
import type { Release } from '../domain/model/release.ts';
import { allTasksWithEvidence, taskOrEvidence } from '../domain/store/evidence.ts';
import type { View } from '../domain/store/view.ts';

/**
 * Finds the object that a user means by a `word`: an ID, a name or an ID prefix. `find…` returns undefined for an unknown one, and `get…`
 * throws.
 */

/** Finds a service by exact ID, else by name, else by ID prefix. Throws Docker's 400 if several match. */
export function findService(view: View, word: string): Service | undefined {
  const exact = view.service(word);
  if (exact !== undefined) return exact;
  const named = view.serviceByName(word);
  if (named?.spec.Name === word) return named;
  // Names were looked up in the index above, so only ID prefixes are left to match.
  return pick('service', word, view.list('service'), () => false);
}

/** Returns the release with this ID. Throws if there is none. */
export function getRelease(view: View, id: string): Release {
  const release = view.get('release', id);
  if (release === undefined) throw daemonFault('NotFound', `release ${id} not found`);
  return release;
}

export function findNode(view: View, word: string): Node | undefined {
  return (
    view.node(word) ??
    pick('node', word, view.list('node'), (node) => node.description?.hostname === word)
  );
}

/** Finds a task by ID, full name or ID prefix. That includes "evidence": failed tasks that are kept beyond the task history. */
export function findTask(view: View, word: string): Task | undefined {
  return (
    taskOrEvidence(view, word) ??
    pick('task', word, allTasksWithEvidence(view), (task) => fullTaskName(task) === word)
  );
}

/** Returns the name that Swarm gives a task, with its ID at the end. */
export const fullTaskName = (task: Task): string => `${taskName(task)}.${task.id}`;

/** Returns the one object with this name, or else with this ID prefix. Throws if several match. */
export function pick<T extends { readonly id: string }>(
  kind: string,
  word: string,
  objects: Iterable<T>,
  isNamed: (object: T) => boolean,
): T | undefined {
  // every ID begins with the empty text
  if (word === '') return undefined;
  const named: T[] = [];
  const prefixMatches: T[] = [];
  for (const object of objects) {
    if (isNamed(object)) named.push(object);
    else if (object.id.startsWith(word)) prefixMatches.push(object);
  }
  const found = named.length > 0 ? named : prefixMatches;
  if (found.length > 1)
    throw daemonFault(
      'InvalidArgument',
      `${kind} ${word} is ambiguous (${found.length} matches found): ${idListText(found)}; use the ID`,
    );
  return found[0];
}

/** How many IDs an error message lists. */
const idsShown = 10;

/** Lists the IDs of ambiguous matches. Docker shows only their number, but a user needs the IDs if two nodes share a hostname. */
function idListText(found: readonly { readonly id: string }[]): string {
  const ids = found.map(({ id }) => id).sort(compareText);
  const rest = ids.splice(idsShown).length;
  return `${ids.join(', ')}${rest === 0 ? '' : ` and ${rest} more`}`;
}

export const unknownObject = (kind: string, word: string): Error =>
  daemonFault('NotFound', `${kind} ${word} not found`);

export function required<T>(kind: string, word: string, found: T | undefined): T {
  if (found === undefined) throw unknownObject(kind, word);
  return found;
}
export const getService = (view: View, word: string): Service =>
  required('service', word, findService(view, word));
export const getNode = (view: View, word: string): Node =>
  required('node', word, findNode(view, word));
export const getTask = (view: View, word: string): Task =>
  required('task', word, findTask(view, word));
