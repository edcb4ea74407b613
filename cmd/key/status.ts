import { printableLine } from '../../domain/common/printable.ts';
import { utcTime } from '../../domain/common/words.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { columns } from '../../lib/columns.ts';

/** Returns an image's name without its digest, unless it has no tag. */
const withoutDigest = (image: string): string => image.replace(/(:[\w.-]+)@.*/, '$1');

/** Returns a key's view of a stack: its services, and its releases with the newest first. */
export function statusText(status: ResponseOf<'stack.status'>): string {
  const { ID: stack, Current, Commit, Services, Releases } = status;
  if (Services.length === 0) return `Stack ${stack} has no services.`;
  const services = Services.map(({ Name, Image, ShipRepository, Text }) => [
    Name,
    withoutDigest(Image),
    ShipRepository === undefined ? 'no' : 'yes',
    Text,
  ]);
  const marked = Services.filter(({ ShipRepository }) => ShipRepository !== undefined);
  const markedImages = (images: Readonly<Record<string, string>>): string =>
    [...new Set(marked.flatMap(({ Name }) => images[Name] ?? []))]
      .map((image) => withoutDigest(image).split('/').at(-1))
      .join(' ');
  const releases = Releases.map(
    ({ Number: number, Outcome, Restores, CreatedAt, Author, Images }) => [
      `${number}${number === Current ? ' *' : ''}`,
      Restores === undefined ? Outcome : `${Outcome}, restores ${Restores}`,
      utcTime(Date.parse(CreatedAt)),
      Author,
      markedImages(Images),
    ],
  );
  return [
    ...columns([['SERVICE', 'IMAGE', 'MARKED', 'STATE'], ...services], '   '),
    ...(releases.length === 0
      ? []
      : [
          '',
          ...columns(
            [['RELEASE', 'OUTCOME', 'CREATED', 'AUTHOR', 'MARKED IMAGES'], ...releases],
            '   ',
          ),
        ]),
    ...(Commit === undefined ? [] : ['', `The last full deploy was of commit ${Commit}.`]),
  ]
    .map(printableLine)
    .join('\n');
}
