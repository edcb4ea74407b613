import { homedir } from 'node:os';
import { generalRemarks } from '../../../compose/check/pitfalls.ts';
import { checkSeeds, type NewSeeds } from '../../../compose/check/stale-volumes.ts';
import type { StackApi } from '../../../compose/stack-api.ts';
import { type Adapted, adaptProject } from '../../../compose/translate/adapt.ts';
import { buildImages, type BuildInput, latestBuilds } from '../../../compose/translate/build.ts';
import { type Build, builtServices, withBuiltImages } from '../../../compose/translate/images.ts';
import type { ComposeServices } from '../../../compose/translate/service.ts';
import type { ReleaseOptions } from '../../../compose/submit/submission.ts';
import { withPromotedImages } from '../../../compose/translate/promoted-images.ts';
import {
  type ComposeProject,
  stackFile,
  type StackFile,
} from '../../../compose/translate/stack-file.ts';
import { listed } from '../../../domain/common/words.ts';
import { traefikLabelWarnings } from '../../../domain/proxy/traefik-labels.ts';
import { holdsNothing } from '../../../engine/holds-nothing.ts';
import { printLine, warn } from '../../release/follow.ts';
import { checkVolumeLabels } from '../volume-labels.ts';
import type { DeployContext, DeployOptions } from './context.ts';
import type { Source } from './read.ts';

/** A project that is adapted to the swarm and has its built images, with the stack file that results from it. */
export interface Translation extends Adapted {
  readonly file: StackFile;
  /** The project files that new volumes start with. They are recorded when the stack is submitted. */
  readonly seeds: NewSeeds;
  readonly imagesFrom?: ReleaseOptions['imagesFrom'];
}

/** The second step of a deploy: adapts the project to the swarm, builds its images, and makes the stack file. */
export async function translate(context: DeployContext, source: Source): Promise<Translation> {
  const { options, api, nodes, tracked, isLocal, tempDir } = context;
  const { allowUnsafe = false } = options;
  // Over an SSH tunnel, the project and home directories exist only on this machine, so the nodes cannot bind-mount them.
  const clientDirs =
    api.host.tunnel === undefined ? [] : [source.projectDir, homedir()].filter(Boolean);
  const adaptOptions = { nodes, isLocal, clientDirs, tracked, allowUnsafe, holdsNothing, warn };
  const adapted = await adaptProject(api, source, adaptOptions);
  // These checks need no image, so they can refuse the deploy before a long build.
  const seeds = await checkSeeds(api, adapted.volumes, source.projectDir, tracked);
  for (const line of await checkVolumeLabels(api.host, adapted.project.volumes ?? {}))
    warn(`Warning: ${line}`);
  const { project, imagesFrom } = await withImages(context, source, adapted.project);
  // The translation needs the project directory only if there are other nodes, which lack it.
  const projectDir = nodes.length > 1 ? source.projectDir : undefined;
  const file = stackFile(project, { projectDir, filesDir: tempDir, values: source.values });
  printNotes(file, project.services ?? {}, options);
  return { ...adapted, project, file, seeds, imagesFrom };
}

/** Gives the services with `build` their images: new builds, those of another stack, or with `--no-build` the names in the files. */
async function withImages(
  { options, api }: DeployContext,
  source: Source,
  project: ComposeProject,
): Promise<Pick<Translation, 'project' | 'imagesFrom'>> {
  const { build, imagesFrom: from, dryRun = false, envFile = [] } = options;
  if (from !== undefined) return withPromotedImages(project, api, from, dryRun ? warn : printLine);
  if (!build) return { project };
  const builds = await buildsOf(api, { ...source, envFile }, dryRun);
  return { project: await withBuiltImages(project, builds, api, dryRun) };
}

/** Builds the project's images. A dry run builds nothing, and uses the most recent builds. */
async function buildsOf(
  api: StackApi,
  input: BuildInput,
  isDryRun: boolean,
): Promise<readonly Build[]> {
  const names = builtServices(input.project).map(([name]) => name);
  if (names.length === 0) return [];
  if (isDryRun) {
    for (const name of names)
      warn(`${name}: build: skipped in a dry run; the plan uses the most recently built image`);
    return latestBuilds(api, input);
  }
  printLine(`Building ${listed(names, names.length)}`);
  return buildImages(api, input);
}

/** Prints what the translation has ignored or changed. */
function printNotes(
  translated: StackFile,
  services: ComposeServices,
  { verbose }: DeployOptions,
): void {
  for (const line of verbose ? [...translated.remarks, ...generalRemarks(services)] : [])
    warn(`Note: ${line}`);
  for (const line of translated.notes) warn(`Warning: ${line}`);
  for (const [name, { deploy: how, labels }] of Object.entries(services))
    for (const line of traefikLabelWarnings(name, how?.labels, labels)) warn(`Warning: ${line}`);
}
