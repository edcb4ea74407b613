/* Decides which of a project's builds are the same, and which need the image of another. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { shortImageName } from '../../domain/spec/image.ts';
import { builtServices } from './images.ts';
import type { ComposeBuild } from '../read/printed-forms.ts';
import type { ComposeProject } from './stack-file.ts';

export interface BuildTarget {
  /** The names in the Compose file of the services that have this image and this build. */
  readonly services: readonly string[];
  readonly image: string;
  /** The images of other targets that its Dockerfile uses by their tags. */
  readonly bases: readonly string[];
  /** With `pull: true`, the build pulls the images of other targets from their registries. They are then listed here, not in `bases`. */
  readonly pulled: readonly string[];
}

/** Returns the project's distinct builds. Services with the same image, `build` section and platform share one target. */
export function buildTargets(project: ComposeProject): readonly BuildTarget[] {
  const built = builtServices(project);
  const images = [...new Set(built.map(([, { image }]) => shortImageName(image)))];
  const groups = Map.groupBy(built, ([, { image, build, platform }]) =>
    JSON.stringify([shortImageName(image), build, platform]),
  );
  return [...groups.values()].map((group) => {
    const { image = '', build = {} } = group[0]?.[1] ?? {};
    const used = imagesUsedBy(build);
    const others = images.filter((one) => one !== shortImageName(image) && used.includes(one));
    const [bases, pulled] = build.pull ? [[], others] : [others, []];
    return { services: group.map(([name]) => name), image, bases, pulled };
  });
}

function dockerfileOf({
  context = '.',
  dockerfile = 'Dockerfile',
  ...build
}: ComposeBuild): string {
  try {
    return build.dockerfile_inline ?? readFileSync(resolve(context, dockerfile), 'utf8');
  } catch {
    // the context is a URL, or the build will report the error
    return '';
  }
}

/** Returns the images in `FROM` and `--from` up to the target stage, without the names of stages and named contexts. */
function imagesUsedBy(build: ComposeBuild): readonly string[] {
  const args = new Map<string, string>();
  const expanded = (word: string): string =>
    word
      .replaceAll(/["']/g, '')
      .replaceAll(
        /\$\$?\{?(\w+)\}?/g,
        (_, name: string) => build.args?.[name] ?? args.get(name) ?? '',
      );
  // The names that are not images: the additional contexts, and the stages so far.
  const localNames = Object.keys(build.additional_contexts ?? {}).map(shortImageName);
  const used: string[] = [];
  for (const line of dockerfileOf(build).split('\n')) {
    const [instruction = '', ...words] = line.trim().split(/\s+/);
    const [first = '', , stage] = words.filter((word) => !word.startsWith('--'));
    const [name = '', value] = first.split('=');
    if (/^ARG$/i.test(instruction) && value !== undefined) args.set(name, expanded(value));
    const isFrom = /^FROM$/i.test(instruction);
    // A `FROM` after the target stage begins the part that is not built.
    if (isFrom && build.target !== undefined && localNames.includes(shortImageName(build.target)))
      break;
    const source = isFrom ? first : /[-,=]from=([^\s,]+)/.exec(line)?.[1];
    if (source === undefined || instruction.startsWith('#')) continue;
    const image = shortImageName(expanded(source));
    if (!localNames.includes(image)) used.push(image);
    if (isFrom && stage !== undefined) localNames.push(shortImageName(stage));
  }
  return used;
}

/**
 * Splits targets into rounds that are built one after the other:
 * - A base image is built before the targets that have it in `bases`.
 * - An image is built after the targets that have it in `pulled`. Without buildx, their pull would move the tag away from the new build.
 * - Targets that depend on each other in a cycle share the last round.
 */
export function buildRounds(targets: readonly BuildTarget[]): readonly (readonly BuildTarget[])[] {
  const pending = targets.map(({ image }) => shortImageName(image));
  const toPull = targets.flatMap(({ pulled }) => pulled);
  const ready = targets
    .filter(({ bases }) => !bases.some((base) => pending.includes(base)))
    .filter(({ image }) => !toPull.includes(shortImageName(image)));
  if (ready.length === 0 || ready.length === targets.length) return [targets];
  return [ready, ...buildRounds(targets.filter((target) => !ready.includes(target)))];
}
