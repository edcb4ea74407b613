import type { DaemonHost } from '../client/host.ts';
import { outcomeOf, startProcess } from '../lib/process.ts';
import { dockerAt } from './stack-deploy.ts';
import type { Program, ReadProject } from './compose.ts';
import type { ComposeService } from './service.ts';
import type { StackApi } from './stack-api.ts';
import type { ComposeProject } from './stack-file.ts';

type Named = readonly [name: string, service: ComposeService & { readonly image: string }];

export const builtServices = ({ name: project, services = {} }: ComposeProject): readonly Named[] =>
  Object.entries(services).flatMap(([name, service]) =>
    service.build === undefined
      ? []
      : [[name, { ...service, image: service.image ?? `${project}-${name}` }] as const],
  );

/** Builds the images of services with `build` in the engine behind the daemon. Rejects if one fails; Compose has shown why. */
export async function buildImages(
  program: Program,
  { project, projectDir }: ReadProject,
  envFile: readonly string[],
  host: DaemonHost,
): Promise<void> {
  const built = builtServices(project);
  if (built.length === 0) return;
  const args = envFile.flatMap((one) => ['--env-file', one]);
  args.push('--project-directory', projectDir, '--file', '-', 'build');
  const child = startProcess([...program, ...args], {
    // with attestations, an image that is built again from the same files is another one
    env: { ...process.env, ...dockerAt(host), BUILDX_NO_DEFAULT_ATTESTATIONS: '1' },
    stdio: ['pipe', 'inherit', 'inherit'],
  });
  const { name, secrets } = project;
  const services = Object.fromEntries(
    built.map(([of, { build, image, platform }]) => [of, { build, image, platform }]),
  );
  const { code } = await outcomeOf(child, JSON.stringify({ name, services, secrets }));
  if (code !== 0) throw new Error('image build failed; nothing was deployed');
}

/** Names built images after their content, so that tasks are replaced only if it has changed. */
export async function withBuiltImages(
  project: ComposeProject,
  api: StackApi,
  isDryRun: boolean,
): Promise<ComposeProject> {
  const services: Record<string, ComposeService> = { ...project.services };
  for (const [name, service] of builtServices(project)) {
    services[name] = service;
    const built = await api
      .get<{ readonly Id: string }>(`/images/${service.image}/json`)
      .catch((error: unknown) => {
        if (!isDryRun) throw error;
      });
    if (built === undefined) continue;
    const { repo, tag } = contentName(service.image, built.Id);
    const query = new URLSearchParams({ repo, tag, 'natswarm-prunable': '1' }).toString();
    if (!isDryRun) await api.ask('POST', `/images/${built.Id}/tag?${query}`);
    services[name] = { ...service, image: `${repo}:${tag}` };
  }
  return { ...project, services };
}

const tagLengthMax = 128;

/** `app:1` → `app`, `1-f0e1d2c3b4a5` */
export function contentName(
  image: string,
  id: string,
): { readonly repo: string; readonly tag: string } {
  const [, repo = image, tag = 'latest'] = /^(.+?)(?::([\w.-]+))?$/.exec(image) ?? [];
  const short = id.replace(/^sha256:/, '').slice(0, 12);
  const before = tag === 'latest' ? '' : `${tag.slice(0, tagLengthMax - short.length - 1)}-`;
  return { repo, tag: before + short };
}
