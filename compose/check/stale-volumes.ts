import { existsSync } from 'node:fs';
import { relative } from 'node:path';
import { waitFor } from '../../client/wait.ts';
import { hasHome, type LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { directoriesLabel } from '../../domain/spec/labels/volume.ts';
import { listed } from '../../domain/common/words.ts';
import { HttpError } from '../../lib/http-error.ts';
import { type DirectoryVolume, directoryVolumePrefix } from '../translate/portable-mounts.ts';
import { changesSince, type Seed, seedOf } from './seed.ts';
import type { StackApi } from '../stack-api.ts';

/* A volume that stands in for a project directory is filled once, so later edits to the directory never reach its services. */

/** How long to wait for the leader to notice a deleted volume, s. It measures volumes every 30 s. */
const deletionNoticedS = 60;

/**
 * Lists the volumes that the swarm tracks. A volume that stands in for a directory may just have been deleted with its stack. In that case
 * this waits until the leader has noticed the deletion. Otherwise the deploy would consider the volume filled, and services would start
 * with an empty volume.
 */
export async function settledVolumes(
  api: StackApi,
  stack: string,
): Promise<readonly LocalVolume[]> {
  const unusedIn = (volumes: readonly LocalVolume[]): readonly string[] =>
    volumes
      .filter(({ ID }) => ID.startsWith(`${stack}_${directoryVolumePrefix}`))
      .filter(({ Copies }) =>
        Copies.some(({ State, Users }) => State === 'live' && Users.length === 0),
      )
      .map(({ ID }) => ID);
  const tracked = await api.call('volume.list', {});
  const deleted = (await api.survey(unusedIn(tracked))).flatMap(({ ID, Absent }) =>
    Absent ? ID : [],
  );
  if (deleted.length === 0) return tracked;
  const checkNoticed = async (): Promise<readonly LocalVolume[] | undefined> => {
    const volumes = await api.call('volume.list', {});
    return unusedIn(volumes).some((name) => deleted.includes(name)) ? undefined : volumes;
  };
  return waitFor(
    `the swarm to notice the deletion of ${listed(deleted)}`,
    checkNoticed,
    deletionNoticedS,
  );
}

/** The seeds that a deploy has to record, by volume name. A seed fingerprints the files with which a volume was filled. */
export type NewSeeds = ReadonlyMap<string, Seed>;

/**
 * Throws if files that Git tracks have changed since their volume was filled, and otherwise returns the seeds to record. A directory is
 * skipped if Git cannot list its files.
 */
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
    // A volume has a "home" once the swarm has recorded the node that holds its data.
    const isFilled = hasHome(tracked, name);
    const recorded = isFilled ? surveyed.find(({ ID }) => ID === name)?.Seed : undefined;
    // The volume is new, or was filled without a seed. Either way, the directory's present files become its seed.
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
  `./${path} has changed since it was copied to the volume ${volume} (${listed(changes, 5)}). To send its files with each deploy, mount it with ":ro" in every service. If the application writes a file itself, stop tracking it with "git rm --cached FILE". To keep the volume as it is, add "./${path}=none" to the label ${directoriesLabel} in deploy.labels, which also excludes it from backups.`;

/** Stores the seeds; call it after the volumes are filled. A rejected seed, as during a volume's transfer, is left to a later deploy. */
export async function recordSeeds(api: StackApi, seeds: NewSeeds): Promise<void> {
  for (const [id, files] of seeds)
    await api.call('volume.seed', { id, files }).catch((error: unknown) => {
      if (!(error instanceof HttpError && error.status === 400)) throw error;
    });
}
