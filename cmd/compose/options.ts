import { InvalidArgumentError, Option } from 'commander';
import { meant } from '../../domain/common/nearest.ts';

const ways = ['always', 'changed', 'never'];

export const pruneOption = (): Option =>
  new Option('--prune', 'remove services that are no longer defined');
export const resolveImageOption = (): Option =>
  new Option(
    '--resolve-image <always|changed|never>',
    'when to query the registry for image digests',
  )
    .default('always')
    .argParser((text) => {
      const way = text.trim().toLowerCase();
      if (ways.includes(way)) return way;
      throw new InvalidArgumentError(`unknown choice "${text}"${meant(text, ways)}`);
    });
