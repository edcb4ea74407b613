import { printableLine } from '../../domain/common/printable.ts';
import { utcTime } from '../../domain/common/words.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { columns } from '../../lib/columns.ts';

/** Returns a key's view of a stack: its services, and its releases with the newest first. */
export function statusText(status: ResponseOf<'stack.status'>): string {
  const { ID: stack, Current, Commit, Services, Releases } = status;
  if (Services.length === 0) return `Stack ${stack} has no services.`;
  const services = Services.map(({ Name, Image, ShipRepository, Text }) => [
    Name,
    Image.replace(/(:[\w.-]+)@.*/, '$1'),
    ShipRepository === undefined ? 'no' : 'yes',
    Text,
  ]);
  const releases = Releases.map(({ Number: number, Outcome, Restores, CreatedAt, Author }) => [
    `${number}${number === Current ? ' *' : ''}`,
    Restores === undefined ? Outcome : `${Outcome}, restores ${Restores}`,
    utcTime(Date.parse(CreatedAt)),
    Author,
  ]);
  return [
    ...columns([['SERVICE', 'IMAGE', 'MARKED', 'STATE'], ...services], '   '),
    ...(releases.length === 0
      ? []
      : ['', ...columns([['RELEASE', 'OUTCOME', 'CREATED', 'AUTHOR'], ...releases], '   ')]),
    ...(Commit === undefined ? [] : ['', `The last full deploy was of commit ${Commit}.`]),
  ]
    .map(printableLine)
    .join('\n');
}
