import { changeWords } from '../../api/watch/change-words.ts';
import type { EventData } from '../../domain/interface/events/schemas.ts';
import type { ChangeEvent } from '../../sdk/mod.ts';

/** Returns `task` for `natswarm.task.running`. */
export const eventKind = (type: string): string => type.split('.')[1] ?? '';

/**
 * Formats an event as a readable line: `2026-12-24T18:00:00.000Z  task web.3 failed on node h2, exit code 1: …`.
 * @param hostnames The hostnames by node ID.
 */
export function printedEvent(
  { type, time, data: given }: ChangeEvent,
  hostnames: ReadonlyMap<string, string>,
): string {
  if (type === 'natswarm.gap') return '(earlier events are no longer kept)';
  const [, kind = '', action = ''] = type.split('.');
  const data: EventData = given;
  if (kind === 'task') {
    const host = data.hostname || hostnames.get(data.node ?? '') || data.node;
    return `${time}  task ${taskText(data, host, action)}`;
  }
  const { id = '', name, hostname, by = '' } = data;
  // `by` is the command's sender, `client NAME` or `node ID`. It is absent for the managers' own changes.
  const [senderKind, senderId = ''] = by.split(' ');
  const senderText = by === '' ? '' : ` by ${senderKind} ${hostnames.get(senderId) || senderId}`;
  const needsDetail =
    action === 'updated' ||
    kind === 'release' ||
    kind === 'access' ||
    type === 'natswarm.node.created';
  const words = needsDetail ? changeWords(kind, action, data) : action;
  const detail = words === action ? '' : `: ${words}`;
  return `${time}  ${kind} ${name || hostname || hostnames.get(id) || id} ${action}${senderText}${detail}`;
}

function taskText(
  { service, slot, exitCode, error, state, desiredState, isNewState }: EventData,
  host: string | undefined,
  action: string,
): string {
  const name = [service?.name, slot || host].filter(Boolean).join('.');
  const place = host === undefined ? '' : ` on node ${host}`;
  const exit = exitCode === undefined || exitCode === 0 ? '' : `, exit code ${exitCode}`;
  // An event that only repeats the task's state reports a change of its desired state.
  const desiredText =
    isNewState === false && action === state ? `, desired state ${desiredState}` : '';
  return `${name} ${action}${place}${desiredText}${exit}${error === undefined ? '' : `: ${error}`}`;
}
