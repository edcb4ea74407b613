import { imageName } from '../../api/watch/row-of.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { shortImageName } from '../../domain/spec/image.ts';
import { HttpError } from '../../lib/http-error.ts';
import type { DockerNode, DockerService } from './docker.ts';
import type { Action } from '../model/protocol.ts';

/** Validates the actions that a dashboard user requests, and translates them into requests to the daemon. */

/** An action as a request to the daemon's API, and as the command for its preview. */
export interface Step {
  readonly path: string;
  readonly body: object;
  /** The manager command, such as `service.update`, that the preview simulates with `commandBody`. */
  readonly command: string;
  readonly commandBody: object;
  /** The equivalent docker command. */
  readonly words: string;
  readonly version: number;
}

type ServiceVerb = 'scale' | 'image' | 'rollback' | 'restart';
const serviceVerbs: readonly string[] = ['scale', 'image', 'rollback', 'restart'];
const availabilities = { drain: 'drain', pause: 'pause', activate: 'active' } as const;
const allVerbs = [...serviceVerbs, ...Object.keys(availabilities), 'rebalance', 'release-rollback'];
/** The name of an image, without spaces and quotes. */
const imageForm = /^[\w][\w.\-/:@]{0,499}$/;

const parseId = (value: unknown): string => {
  if (typeof value === 'string' && /^\w{1,64}$/.test(value)) return value;
  throw new HttpError(400, 'the ID is missing or malformed');
};

/** Throws an `HttpError` unless the action was confirmed with a preview of this version. */
export function assertPreviewed(action: { readonly version?: number }, version: number): void {
  if (action.version !== version)
    throw new HttpError(409, 'The target changed after this preview. Review it and try again.');
}

/** Parses an action from a request body. Throws an `HttpError` if it is invalid. */
export function actionFrom(body: Readonly<Record<string, unknown>>): Action {
  const { do: verb, replicas, image, stack, version } = body;
  const versionField = Number.isSafeInteger(version) ? { version: Number(version) } : {};
  if (verb === 'rebalance') return { do: 'rebalance' };
  if (verb === 'release-rollback') {
    if (typeof stack !== 'string' || stack === '')
      throw new HttpError(400, '"stack" must be the name of a stack');
    return { do: verb, stack, ...versionField };
  }
  if (typeof verb === 'string' && Object.hasOwn(availabilities, verb))
    return {
      do: verb as keyof typeof availabilities,
      node: parseId(body['node']),
      ...versionField,
    };
  if (typeof verb !== 'string' || !serviceVerbs.includes(verb))
    throw new HttpError(400, `unknown action; valid: ${allVerbs.join(', ')}`);
  const target = { do: verb as ServiceVerb, service: parseId(body['service']), ...versionField };
  if (verb === 'scale') return { ...target, replicas: parseReplicas(replicas) };
  if (verb === 'image') return { ...target, image: parseImage(image) };
  return target;
}

function parseReplicas(value: unknown): number {
  if (!Number.isSafeInteger(value) || Number(value) < 0)
    throw new HttpError(400, '"replicas" must be a whole number');
  return Number(value);
}

function parseImage(value: unknown): string {
  if (typeof value !== 'string' || !imageForm.test(value))
    throw new HttpError(400, '"image" must be the name of an image');
  return value;
}

/** Returns the request that sets a node's availability. */
export function nodeStep(node: DockerNode, verb: keyof typeof availabilities): Step {
  const spec = { ...node.Spec, Availability: availabilities[verb] };
  const version = node.Version.Index;
  const hostname = node.Description?.Hostname ?? '';
  // Users paste the command into a shell, and a hostname may contain anything. An unusual one is replaced by the node's ID.
  const isPlainName = /^[\w.-]+$/.test(hostname) && !hostname.startsWith('-');
  const name = isPlainName ? hostname : node.ID;
  return {
    path: `/nodes/${node.ID}/update?version=${version}`,
    body: spec,
    command: 'node.update',
    commandBody: { id: node.ID, version, spec },
    words: `docker node update --availability ${availabilities[verb]} ${shellWord(name)}`,
    version,
  };
}

/** Returns the request that scales, restarts or rolls back a service, or changes its image. Throws if the action does not apply. */
export function serviceStep(
  service: DockerService,
  action: Extract<Action, { readonly service: string }>,
): Step {
  const { ID, Spec, Version } = service;
  const { body, words } = serviceChange(Spec, action);
  const version = Version.Index;
  const rollback = action.do === 'rollback' ? 'previous' : '';
  // The daemon treats the update like `docker service scale`, which may set the current replica count again.
  const byScaleCommand = action.do === 'scale';
  const rollbackQuery = rollback === '' ? '' : `&rollback=${rollback}`;
  const scaleQuery = byScaleCommand ? '&natswarm-scale=1' : '';
  return {
    path: `/services/${ID}/update?version=${version}&registryAuthFrom=spec${rollbackQuery}${scaleQuery}`,
    body,
    command: 'service.update',
    commandBody: {
      id: ID,
      version,
      spec: body,
      registryAuthFrom: 'spec',
      rollback,
      byScaleCommand,
    },
    words,
    version,
  };
}

function serviceChange(
  spec: DockerService['Spec'],
  { do: verb, replicas = 0, image = '' }: Extract<Action, { readonly service: string }>,
): { readonly body: DockerService['Spec']; readonly words: string } {
  const { Name, TaskTemplate, Mode } = spec;
  switch (verb) {
    case 'scale':
      if (Mode.Replicated === undefined)
        throw new HttpError(400, `${Name} is a global service: it cannot be scaled`);
      return {
        body: { ...spec, Mode: { Replicated: { Replicas: replicas } } },
        words: `docker service scale ${shellWord(Name)}=${replicas}`,
      };
    case 'image': {
      if (TaskTemplate.ContainerSpec === undefined)
        throw new HttpError(400, `${Name} is a plugin: it has no image`);
      // The page shows the image without its digest. If the user submits that same name, the pinned digest is kept.
      const { Image: current } = TaskTemplate.ContainerSpec;
      const isSame = shortImageName(image) === shortImageName(imageName(current));
      const ContainerSpec = { ...TaskTemplate.ContainerSpec, Image: isSame ? current : image };
      return {
        body: { ...spec, TaskTemplate: { ...TaskTemplate, ContainerSpec } },
        words: `docker service update --image ${shellWord(ContainerSpec.Image)} ${shellWord(Name)}`,
      };
    }
    case 'restart': {
      const ForceUpdate = (TaskTemplate.ForceUpdate ?? 0) + 1;
      return {
        body: { ...spec, TaskTemplate: { ...TaskTemplate, ForceUpdate } },
        words: `docker service update --force ${shellWord(Name)}`,
      };
    }
    case 'rollback':
      return { body: spec, words: `docker service rollback ${shellWord(Name)}` };
  }
}
