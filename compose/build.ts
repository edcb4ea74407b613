/*
 * Builds a project's images. Another deploy may move an image's tag at any time, so each build also gets a temporary tag that only this
 * command knows.
 */
import { randomBytes } from 'node:crypto';
import type { Client } from '../client/client.ts';
import type { DaemonHost } from '../client/host.ts';
import { withSpareConnections } from '../client/spare-connections.ts';
import { filtered } from '../domain/model/docker-api.ts';
import { outcomeOf, startProcess } from '../lib/process.ts';
import type { Program, ReadProject } from './compose.ts';
import { type Build, builtServices, contentName } from './images.ts';
import { dockerAt } from './stack-deploy.ts';

const temporaryRepo = 'natswarm-build';
/** A temporary tag of this age was left by a command that was killed, ms. */
const abandonedMs = 86_400_000;

export interface BuildInput extends Pick<ReadProject, 'project' | 'projectDir'> {
  readonly compose: Program;
  readonly envFile: readonly string[];
}

/** Builds in the engine behind the daemon, and tags each image after its content. Rejects if a build fails; Compose has shown why. */
export async function buildImages(client: Client, input: BuildInput): Promise<readonly Build[]> {
  const prefix = `${temporaryRepo}:${Date.now()}-${randomBytes(6).toString('hex')}-`;
  const isBuilt = await withSpareConnections(client.host, (host) => runBuild(host, input, prefix));
  const ids = await temporaryTags(client);
  try {
    if (!isBuilt) throw new Error('image build failed; nothing was deployed');
    return await Promise.all(
      builtServices(input.project).map(async ([service, { image }], i): Promise<Build> => {
        const id = ids.get(prefix + i);
        if (id === undefined)
          throw new Error(`the manager lacks the image built for ${service}; nothing was deployed`);
        const query = new URLSearchParams({ ...contentName(image, id), 'natswarm-prunable': '1' });
        await client.ask('POST', `/images/${id}/tag?${query.toString()}`);
        return { service, image, id };
      }),
    );
  } finally {
    const spent = [...ids.keys()].filter((tag) => tag.startsWith(prefix) || isAbandoned(tag));
    // a later deploy removes a tag that remains
    await Promise.allSettled(spent.map((tag) => client.ask('DELETE', `/images/${tag}?noprune=1`)));
  }
}

const isAbandoned = (tag: string): boolean =>
  Date.now() - Number(/:(\d{13})-[\da-f]{12}-\d+$/.exec(tag)?.[1]) > abandonedMs;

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

/** Resolves with whether all builds have succeeded. The temporary tag of each is the prefix and its index. */
async function runBuild(
  host: DaemonHost,
  { compose, project, projectDir, envFile }: BuildInput,
  prefix: string,
): Promise<boolean> {
  const args = envFile.flatMap((one) => ['--env-file', one]);
  args.push('--project-directory', projectDir, '--file', '-', 'build');
  const child = startProcess([...compose, ...args], {
    // with attestations, an image that is built again from the same files is another one
    env: { ...process.env, ...dockerAt(host), BUILDX_NO_DEFAULT_ATTESTATIONS: '1' },
    stdio: ['pipe', 'inherit', 'inherit'],
  });
  const { name, secrets } = project;
  const services = Object.fromEntries(
    builtServices(project).map(([service, { build, image, platform }], i) => [
      service,
      { build: { ...build, tags: [...(build?.tags ?? []), prefix + i] }, image, platform },
    ]),
  );
  const { code } = await outcomeOf(child, JSON.stringify({ name, services, secrets }));
  return code === 0;
}

/** Resolves with the images that have the names of the project's builds now, for a dry run. */
export async function latestBuilds(
  client: Client,
  { project }: BuildInput,
): Promise<readonly Build[]> {
  const found = builtServices(project).map(([service, { image }]) =>
    client.get<{ readonly Id: string }>(`/images/${image}/json`).then(
      ({ Id: id }): readonly Build[] => [{ service, image, id }],
      () => [],
    ),
  );
  return (await Promise.all(found)).flat();
}
