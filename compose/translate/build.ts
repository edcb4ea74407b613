/*
 * Builds a project's images with Docker Compose, in rounds, so that a base image is built before the images that use it. Another deploy
 * may move an image's tag at any time, so each build also gets a temporary tag that only this command knows. That tag reveals the build's
 * image ID, from which the image gets the name that is deployed. The temporary tag is then removed.
 */
import { randomBytes } from 'node:crypto';
import type { Client } from '../../client/client.ts';
import type { DaemonHost } from '../../client/host.ts';
import { withSpareConnections } from '../../client/spare-connections.ts';
import { type ApiService, filtered } from '../../domain/model/docker-api.ts';
import { contentName, projectLabel } from '../../domain/orchestration/images/stack-builds.ts';
import { shortImageName } from '../../domain/spec/image.ts';
import { outcomeOf, startProcess } from '../../lib/process.ts';
import { buildRounds, type BuildTarget, buildTargets } from './build-order.ts';
import type { Program, ReadProject } from '../read/compose.ts';
import { type Build, builtServices, tagBuild } from './images.ts';
import type { StackApi } from '../stack-api.ts';
import { dockerAt } from '../submit/stack-deploy.ts';
import { swarmName } from './swarm-names.ts';

const temporaryRepo = 'natswarm-build';
/** A temporary tag of this age was left by a command that was killed, ms. */
const abandonedMs = 86_400_000;

export interface BuildInput extends Pick<ReadProject, 'project' | 'projectDir'> {
  readonly compose: Program;
  readonly envFile: readonly string[];
}

interface ApiImage {
  readonly Id: string;
  readonly Config?: { readonly Labels?: Readonly<Record<string, string>> | null };
}

/** Builds in the engine behind the daemon, and tags each image after its content. Rejects if a build fails; Compose has shown why. */
export async function buildImages(api: StackApi, input: BuildInput): Promise<readonly Build[]> {
  const builds: Build[] = [];
  for (const round of buildRounds(buildTargets(input.project))) {
    const built = await buildTogether(api, input, round);
    // The bases are checked after the build, so that a tag which moved while it ran is noticed too.
    const bases = new Set(round.flatMap((target) => target.bases));
    await Promise.all(Array.from(bases, (base) => requireOwnBase(api, base, builds)));
    builds.push(...built);
  }
  return builds;
}

/** Throws if a base image's tag has moved away from this deploy's build. Dockerfiles use that tag, and another deploy may move it. */
async function requireOwnBase(
  client: Client,
  base: string,
  builds: readonly Build[],
): Promise<void> {
  const baseBuilds = builds.filter(({ image }) => shortImageName(image) === base);
  const { Id: taggedId } = await client.get<ApiImage>(`/images/${base}/json`);
  const hasTagMoved = baseBuilds.length > 0 && baseBuilds.every(({ id }) => id !== taggedId);
  if (hasTagMoved)
    throw new Error(
      `another build has replaced the base image ${base} meanwhile; nothing was deployed. Deploy again`,
    );
}

/**
 * Chooses which of the services that share a build is passed to Compose. Compose labels an image with the name of the building service, so
 * another choice would change the image. So it prefers the service that built the deployed image, and otherwise takes the first service.
 */
async function builderOf(api: StackApi, { services }: BuildTarget): Promise<string> {
  const [first = ''] = services;
  if (services.length === 1) return first;
  const names = services.map((name) => `${api.stack}_${swarmName(name)}`);
  const deployed = (await api.list<ApiService>('services')).find(({ Spec }) =>
    names.includes(Spec.Name),
  );
  const name = deployed?.Spec.TaskTemplate.ContainerSpec?.Image;
  const image = name ? await imageNamed(api, name) : undefined;
  return (
    services.find((one) => one === image?.Config?.Labels?.['com.docker.compose.service']) ?? first
  );
}

const imageNamed = (client: Client, name: string): Promise<ApiImage | undefined> =>
  client.get<ApiImage>(`/images/${name}/json`).catch(() => undefined);

/** Builds one round of targets in a single Compose run, tags each image after its content, and removes the temporary tags. */
async function buildTogether(
  api: StackApi,
  input: BuildInput,
  targets: readonly BuildTarget[],
): Promise<readonly Build[]> {
  const prefix = `${temporaryRepo}:${Date.now()}-${randomBytes(6).toString('hex')}-`;
  const builders = await Promise.all(targets.map((target) => builderOf(api, target)));
  const begunAt = performance.now();
  const isBuilt = await withSpareConnections(api.host, (host) =>
    runBuild(host, input, builders, prefix),
  );
  const ids = await temporaryTags(api);
  try {
    if (!isBuilt) throw new Error('image build failed; nothing was deployed');
    return await Promise.all(
      targets.map(async ({ services, image }, i): Promise<Build> => {
        const id = ids.get(prefix + i);
        if (id === undefined)
          throw new Error(`the manager lacks this build of ${image}; nothing was deployed`);
        await tagBuild(api, id, contentName(image, id), performance.now() - begunAt);
        return { services, image, id };
      }),
    );
  } finally {
    const obsoleteTags = [...ids.keys()].filter(
      (tag) => tag.startsWith(prefix) || isAbandoned(tag),
    );
    // a later deploy removes a tag that remains
    await Promise.allSettled(
      obsoleteTags.map((tag) => api.sendRequest('DELETE', `/images/${tag}?noprune=1`)),
    );
  }
}

/** Reports whether a temporary tag, `natswarm-build:TIME-RANDOM-INDEX`, is so old that its command cannot be running any more. */
function isAbandoned(tag: string): boolean {
  const createdAt = Number(/:(\d{13})-[\da-f]{12}-\d+$/.exec(tag)?.[1]);
  return Date.now() - createdAt > abandonedMs;
}

/** Resolves with the image IDs of all deploys' temporary tags. */
async function temporaryTags(client: Client): Promise<ReadonlyMap<string, string>> {
  const images = await client.get<
    readonly { readonly Id: string; readonly RepoTags: readonly string[] | null }[]
  >(filtered('/images/json', { reference: [temporaryRepo] }));
  const tags = images.flatMap(
    ({ Id, RepoTags }) => RepoTags?.map((tag) => [tag, Id] as const) ?? [],
  );
  return new Map(tags.filter(([tag]) => tag.startsWith(`${temporaryRepo}:`)));
}

/** Builds these services, and resolves with whether all have succeeded. The temporary tag of each is the prefix and its index. */
async function runBuild(
  host: DaemonHost,
  { compose, project, projectDir, envFile }: BuildInput,
  builders: readonly string[],
  prefix: string,
): Promise<boolean> {
  const args = envFile.flatMap((one) => ['--env-file', one]);
  args.push('--project-directory', projectDir, '--file', '-', 'build', ...builders);
  const child = startProcess([...compose, ...args], {
    // With attestations, a rebuild from the same files would get a different image ID.
    env: { ...process.env, ...dockerAt(host), BUILDX_NO_DEFAULT_ATTESTATIONS: '1' },
    stdio: ['pipe', 'inherit', 'inherit'],
    endsAtExit: true,
    killSignal: 'SIGTERM',
  });
  const { name, secrets } = project;
  const services = servicesWithTemporaryTags(project, builders, prefix);
  const { code } = await outcomeOf(child, JSON.stringify({ name, services, secrets }));
  return code === 0;
}

/** Returns the `services` section that Compose builds. Each service's image gets a temporary tag: the prefix and a distinct number. */
function servicesWithTemporaryTags(
  project: BuildInput['project'],
  builders: readonly string[],
  prefix: string,
): object {
  const entries = builtServices(project).map(([service, { build, image, platform }], i) => {
    const builderIndex = builders.indexOf(service);
    const labels = { ...build?.labels, [projectLabel]: project.name };
    // A service outside `builders` is still built if another build uses it as an additional context. It gets only a temporary tag, so
    // that its real tags do not move.
    if (builderIndex < 0) {
      const temporaryTag = prefix + (builders.length + i);
      return [service, { build: { ...build, labels, tags: [] }, image: temporaryTag, platform }];
    }
    const tags = [...(build?.tags ?? []), prefix + builderIndex];
    return [service, { build: { ...build, labels, tags }, image, platform }];
  });
  return Object.fromEntries(entries);
}

/** Returns the images that currently have the project's build tags. A dry run uses them instead of building. */
export async function latestBuilds(
  client: Client,
  { project }: BuildInput,
): Promise<readonly Build[]> {
  const found = buildTargets(project).map(async ({ services, image }) => {
    const id = (await imageNamed(client, image))?.Id;
    return id === undefined ? [] : [{ services, image, id }];
  });
  return (await Promise.all(found)).flat();
}
