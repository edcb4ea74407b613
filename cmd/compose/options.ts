import { InvalidArgumentError, Option } from 'commander';
import { suggestionOrChoices } from '../../domain/common/nearest.ts';

const resolveModes = ['always', 'changed', 'never'];

export const pruneOption = (): Option =>
  new Option('--prune', 'remove services that are no longer defined');
export const resolveImageOption = (): Option =>
  new Option(
    '--resolve-image <always|changed|never>',
    'when to query the registry for image digests',
  )
    .default('always')
    .argParser((text) => {
      const mode = text.trim().toLowerCase();
      if (resolveModes.includes(mode)) return mode;
      throw new InvalidArgumentError(
        `unknown choice "${text}"${suggestionOrChoices(text, resolveModes)}`,
      );
    });
