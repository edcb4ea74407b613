import { shortImageName } from '../domain/spec/image.ts';
import { HttpError } from '../lib/http-error.ts';
import type { ApiService } from '../domain/model/docker-api.ts';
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

export interface Build {
  /** The services' names in the Compose file. */
  readonly services: readonly string[];
  readonly image: string;
  readonly id: string;
}

/**
 * Names built images after their content, so that tasks are replaced only if it has changed. A service that names another one's image
 * gets the same build, as in Docker Compose.
 */
export async function withBuiltImages(
  project: ComposeProject,
  builds: readonly Build[],
  api: StackApi,
): Promise<ComposeProject> {
  const named = { ...project.services, ...Object.fromEntries(builtServices(project)) };
  const entries = Object.entries(named).map(async ([name, service]) => {
    const { image = '', 'x-original-name': original = name } = service;
    const own = builds.find((one) => one.services.includes(original));
    const build = own ?? builds.find((one) => shortImageName(one.image) === shortImageName(image));
    if (build === undefined || (own === undefined && (await isPinnedTo(api, name, build))))
      return [name, service] as const;
    const { repo, tag } = contentName(build.image, build.id);
    return [name, { ...service, image: `${repo}:${tag}` }] as const;
  });
  return { ...project, services: Object.fromEntries(await Promise.all(entries)) };
}

/** Whether a service already runs this build under its plain name, as versions before 0.5 deploy it. Another name would restart it. */
async function isPinnedTo(api: StackApi, name: string, { image, id }: Build): Promise<boolean> {
  try {
    const { Spec, LocalImages = [] } = await api.get<
      ApiService & { readonly LocalImages?: readonly { readonly ID: string }[] }
    >(`/services/${api.stack}_${name}`);
    const hasName = Spec.TaskTemplate.ContainerSpec?.Image === shortImageName(image);
    return hasName && LocalImages.some(({ ID }) => ID === id);
  } catch (error) {
    if (error instanceof HttpError && error.status === 404) return false;
    throw error;
  }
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
