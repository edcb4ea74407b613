import { daemonFault, errorText } from '../../domain/errors.ts';
import { loginFor } from '../../domain/images/credentials.ts';
import { imageIdentity } from '../../domain/images/in-use.ts';
import { runsPlugin } from '../../domain/model/plugin.ts';
import type { StackContent } from '../../domain/model/release.ts';
import type { ContainerSpec } from '../../domain/model/spec.ts';
import { shortImageName } from '../../domain/spec/image.ts';
import type { View } from '../../domain/store/view.ts';
import { inspectDistribution } from '../../engine/registry.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import type { Deps } from '../call.ts';

const registryLimitMs = 10_000;
const quickFetchMs = 3_000;
const answers = {
  missing: /manifest unknown|not found|no such manifest/i,
  denied: /denied|unauthorized|no basic auth/i,
} as const;

/** The containers of a content, by their images. */
const imagesOf = ({ services }: StackContent): ReadonlyMap<string, ContainerSpec> =>
  new Map(
    services
      .filter(({ spec }) => !runsPlugin(spec.TaskTemplate))
      .map(({ spec }) => spec.TaskTemplate.ContainerSpec)
      .map((one) => [imageIdentity(one), one]),
  );

/** Throws if an image that a rollback needs is gone. Resolves with warnings about those that could not be checked. */
export async function checkImages(
  { swarm, engine }: Deps,
  view: View,
  present: StackContent,
  wanted: StackContent,
): Promise<readonly string[]> {
  const inUse = imagesOf(present);
  const needed = [...imagesOf(wanted)].flatMap(([key, one]) => (inUse.has(key) ? [] : one));
  if (needed.length === 0) return [];
  const ready = [...view.list('node')].filter(({ status }) => status.state === 'ready');
  const lists = await swarm.images(ready.map(({ id }) => id));
  const names = new Set(lists.flatMap(({ images }) => images.map(({ name }) => name)));
  const check = async ({ Image, LocalImages, PullOptions }: ContainerSpec): Promise<string[]> => {
    const gone = (where: string, advice = ''): Error =>
      daemonFault(
        'FailedPrecondition',
        `image ${Image} is ${where}, so nothing was changed${advice}`,
      );
    if (LocalImages) {
      await swarm.pushImage(Image, [], LocalImages).catch(() => {
        throw gone('on no node that responds');
      });
      return [];
    }
    if (names.has(shortImageName(Image))) return [];
    const auth = loginFor(view, Image) ?? PullOptions?.RegistryAuth ?? '';
    try {
      await inspectDistribution(engine, Image, auth, registryLimitMs);
      return [];
    } catch (error) {
      if (answers.denied.test(errorText(error)))
        throw gone(
          'refused by its registry',
          '. Run "natswarm registry login", or add --ignore-images',
        );
      if (answers.missing.test(errorText(error)))
        throw gone('not served by its registry', '. If the nodes have it, add --ignore-images');
      return [`the registry of image ${Image} does not respond, so its tasks may not start`];
    }
  };
  return (await Promise.all(needed.map(check))).flat();
}

/** Holds a response for a moment, so that a program that reads the services next usually finds the new specs. Never rejects. */
export async function awaitQuickFetch({ swarm }: Deps, releaseId: string): Promise<void> {
  const applied = new AbortController();
  const unwatch = swarm.watch((changes) => {
    for (const { kind, id, after } of changes)
      if (kind === 'release' && id === releaseId && !after?.request) applied.abort();
  });
  const view = await swarm.read().catch(() => undefined);
  if (view?.get('release', releaseId)?.request)
    await pause(systemClock, quickFetchMs, applied.signal);
  unwatch();
}
