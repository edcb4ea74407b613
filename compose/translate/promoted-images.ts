import { listed } from '../../domain/common/words.ts';
import { namesakeNameOf, noNamesakeText } from '../../domain/releases/promotion.ts';
import { shortImageName } from '../../domain/spec/image.ts';
import { isNotFound } from '../../lib/http-error.ts';
import type { StackApi } from '../stack-api.ts';
import type { ReleaseOptions } from '../submit/submission.ts';
import { builtServices } from './images.ts';
import type { ComposeProject } from './stack-file.ts';

/**
 * Returns the project with the images of another stack's last good release in place of its builds. That includes the services that
 * name the image of another service's build. The stack file can hold only an image's name, so the manager adds the rest by `imagesFrom`.
 */
export async function withPromotedImages(
  project: ComposeProject,
  { call, stack }: StackApi,
  from: string,
  printLine: (line: string) => void,
): Promise<{ readonly project: ComposeProject } & Pick<ReleaseOptions, 'imagesFrom'>> {
  const builtImages = builtServices(project).map(([, { image }]) => shortImageName(image));
  const promoted = Object.entries(project.services ?? {}).filter(
    ([, { build, image = '' }]) =>
      build !== undefined || builtImages.includes(shortImageName(image)),
  );
  if (promoted.length === 0)
    throw new Error(
      '--images-from replaces the images of services with "build", and this project has none',
    );
  const { LastGood, Releases } = await call('stack.status', { id: from }).catch(
    (error: unknown) => {
      throw isNotFound(error)
        ? new Error('--images-from needs natswarm 0.8 on all managers')
        : error;
    },
  );
  const release = Releases.find(({ Number: number }) => number === LastGood);
  if (release === undefined)
    throw new Error(`stack ${from} has no good release to take images from`);

  const entries = promoted.map(([name, service]) => {
    const image = release.Images[namesakeNameOf(`${stack}_${name}`, stack, from)];
    if (image !== undefined) return [name, { ...service, image }] as const;
    throw new Error(noNamesakeText(`${stack}_${name}`, stack, from, release.Number));
  });
  const names = entries.map(([name]) => name);
  const commit = release.Commit === undefined ? '' : ` (commit ${release.Commit})`;
  printLine(
    `Using the images of ${listed(names, names.length)} from release ${release.Number} of ${from}${commit}`,
  );
  const [newest = release] = Releases;
  if (newest !== release)
    printLine(
      `Warning: the newer release ${newest.Number} of ${from} is not used; its outcome is ${newest.Outcome}`,
    );
  return {
    project: { ...project, services: { ...project.services, ...Object.fromEntries(entries) } },
    imagesFrom: {
      stack: from,
      release: release.Number,
      services: names.map((name) => `${stack}_${name}`),
    },
  };
}
