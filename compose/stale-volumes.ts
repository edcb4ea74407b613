import { existsSync } from 'node:fs';
import { relative } from 'node:path';
import { unlessTooOld } from '../client/ask-daemon.ts';
import { hasHome, type LocalVolume } from '../domain/operations/local-volume.ts';
import { directoriesLabel } from '../domain/spec/volume-labels.ts';
import { listed } from '../domain/words.ts';
import type { DirectoryVolume } from './portable-mounts.ts';
import { changesSince, type Seed, seedOf } from './seed.ts';
import type { StackApi } from './stack-api.ts';

/* A volume that stands in for a project directory is filled once, so later edits to the directory never reach its services. */

/** The seeds that a deploy has to record, by the name of their volume. */
export type NewSeeds = ReadonlyMap<string, Seed>;

/** Throws if files that Git tracks have changed since their volume was filled. Nothing is checked or recorded if Git cannot list them. */
export async function checkSeeds(
  api: Pick<StackApi, 'survey'>,
  volumes: readonly DirectoryVolume[],
  projectDir: string,
  tracked: readonly LocalVolume[],
): Promise<NewSeeds> {
  const seeds = new Map<string, Seed>();
  const refusals: string[] = [];
  const surveyed = await api.survey(volumes.map(({ name }) => name));
  for (const volume of volumes) {
    const { name, dir, isExcluded } = volume;
    const isFilled = hasHome(tracked, name);
    const recorded = isFilled ? surveyed.find(({ ID }) => ID === name)?.Seed : undefined;
    if (recorded === undefined) {
      const startsEmpty = !isFilled && !existsSync(dir);
      const seed = startsEmpty ? [] : await seedOf(volume).catch(() => undefined);
      if (seed) seeds.set(name, seed);
    } else if (!isExcluded) {
      const changes = await changesSince(recorded, volume).catch(() => []);
      if (changes.length > 0) refusals.push(refusalText(name, relative(projectDir, dir), changes));
    }
  }
  if (refusals.length > 0)
    throw new Error(
      `nothing was deployed, because changes to files that Git tracks would not reach the services:\n  ${refusals.join('\n  ')}`,
    );
  return seeds;
}

const refusalText = (volume: string, path: string, changes: readonly string[]): string =>
  `./${path} has changed since it was copied to the volume ${volume} (${listed(changes, 5)}). To send its files with each deploy, mount it with ":ro" in every service. To keep the volume as it is, add "./${path}=none" to the label ${directoriesLabel} in deploy.labels, which also excludes it from backups.`;

/** Call it after the volumes are filled. A swarm that is too old, or a volume in a transfer, gets its seed from a later deploy. */
export async function recordSeeds(api: StackApi, seeds: NewSeeds): Promise<void> {
  for (const [id, files] of seeds) await api.call('volume.seed', { id, files }).catch(unlessTooOld);
}
