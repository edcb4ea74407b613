import { startPeriodAdvice } from '../new-defaults.ts';
import { type SpecImage, withImage, withKeptDigest } from '../../domain/images/kept-digest.ts';
import type { ApiObject } from '../../domain/model/docker-api.ts';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import { proxyNetworkNames } from '../../domain/proxy/service.ts';
import { sameData } from '../../domain/same-data.ts';
import { envSecretsOf } from '../../domain/spec/env-secrets.ts';
import { checkHttpLabels, httpRoutesOf } from '../../domain/spec/http-labels.ts';
import { checkServiceLabelNames } from '../../domain/spec/known-labels.ts';
import { checkServiceSpec, convertServiceSpec } from '../../domain/spec/service.ts';
import type { RehearsedCall } from './rehearsal.ts';
import { serviceChange } from './service-change.ts';
import { userMessage } from '../../client/user-message.ts';

export interface PlanRow {
  /** `!`: the daemon would refuse it. */
  readonly mark: '+' | '~' | '-' | '!';
  readonly text: string;
  readonly details: readonly string[];
}

/**
 * The change by one request; undefined for none.
 * @param found the present object
 * @param networks IDs of the cluster's networks, by name
 * @param renewsContents secrets and configs get new content under their names
 * @param images the image that the manager would give each service; unknown if it refuses the stack
 */
export function planRow(
  step: RehearsedCall,
  found: ApiObject | undefined,
  networks: ReadonlyMap<string, string>,
  renewsContents = false,
  images?: ReadonlyMap<string, SpecImage>,
): PlanRow | undefined {
  const { noun, verb, word, body } = step;
  const given = (body ?? {}) as { readonly Name?: string };
  const name = given.Name ?? found?.Spec?.Name ?? found?.Name ?? word;
  const row = (mark: PlanRow['mark'], more = '', details: readonly string[] = []): PlanRow => ({
    mark,
    text: `${noun} ${name}${more}`,
    details,
  });
  if (verb === 'remove') return row('-');
  if (noun === 'service') {
    try {
      const before = verb === 'create' ? undefined : specOf(found?.Spec, '', networks);
      const image = images?.get(name);
      const resolved = image ? withImage(body, image) : withKeptDigest(body, found?.Spec)?.spec;
      const spec = specOf(resolved ?? body, step.apiVersion, networks);
      checkServiceSpec(spec, before);
      checkServiceLabelNames(spec, before);
      checkHttpLabels(spec.Labels);
      envSecretsOf(spec.TaskTemplate.ContainerSpec, spec.Labels);
      const advice = startPeriodAdvice(spec);
      if (!before) return row('+', `: ${spec.TaskTemplate.ContainerSpec.Image}`, advice);
      const names = new Map([...networks].map(([network, id]) => [id, network]));
      const change = serviceChange(before, withProxyNetwork(spec, before, networks), names);
      return change && row('~', `: ${change.effect}`, [...change.fields, ...advice]);
    } catch (error) {
      return row('!', `: ${userMessage(error)}`);
    }
  }
  if (verb === 'create') return row('+');
  const { Labels, Data } = body as NonNullable<ApiObject['Spec']>;
  if (found?.Spec?.Data !== undefined && Data !== found.Spec.Data)
    return renewsContents
      ? row('~', ': new content; the tasks that use it are replaced')
      : row('!', `: content is immutable; rename it, or use natswarm ${noun} update`);
  return sameData(Labels ?? {}, found?.Spec?.Labels ?? {}) ? undefined : row('~', ': labels');
}

/** The daemon attaches a service with routes to a proxy network. */
function withProxyNetwork(
  spec: ServiceSpec,
  before: ServiceSpec,
  networks: ReadonlyMap<string, string>,
): ServiceSpec {
  if (httpRoutesOf(spec.Labels) === undefined) return spec;
  const ids = Object.values(proxyNetworkNames).map((name) => networks.get(name));
  const attached = before.TaskTemplate.Networks?.find(({ Target }) => ids.includes(Target));
  const Networks = [
    ...(spec.TaskTemplate.Networks ?? []),
    attached ?? { Target: proxyNetworkNames.plain },
  ];
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks } };
}

/** Throws the daemon's error. */
function specOf(
  spec: unknown,
  apiVersion: string,
  networks: ReadonlyMap<string, string>,
): ServiceSpec {
  const networkId = (word: string): string => networks.get(word) ?? word;
  return convertServiceSpec(spec, { apiVersion, newName: () => '', networkId });
}
