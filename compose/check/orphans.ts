import { shellWords } from '../../domain/common/shell.ts';
import { listed } from '../../domain/common/words.ts';
import { swarmName } from '../translate/swarm-names.ts';

/**
 * Returns a warning about the deployed services that the project no longer defines, if there are any.
 * @param prunable The full names of the services that `--prune` would remove.
 * @param defined The project's service names, including those of inactive profiles.
 */
export function orphanWarnings(
  stack: string,
  prunable: readonly string[],
  defined: readonly string[],
): readonly string[] {
  const known = new Set(defined.map((name) => `${stack}_${swarmName(name)}`));
  const orphans = prunable.filter((name) => !known.has(name)).toSorted();
  if (orphans.length === 0) return [];

  // The list is never shortened, because the advice removes every service in it.
  const names = listed(orphans, orphans.length);
  const subject = orphans.length === 1 ? `service ${names} is` : `services ${names} are`;
  const pronoun = orphans.length === 1 ? 'it' : 'them';
  const remedy =
    orphans.length === prunable.length
      ? 'deploy with --prune'
      : `run "docker service rm ${shellWords(orphans)}"; --prune would also remove the services of inactive profiles`;
  return [
    `${subject} not in the Compose files, but still deployed, with any ports and routes. If you no longer need ${pronoun}, ${remedy}.`,
  ];
}
