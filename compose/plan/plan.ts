// Turns the recorded requests of a dry run into the rows of a plan, by comparing each request with the object that is deployed now.
import { startPeriodAdvice } from '../translate/new-defaults.ts';
import {
  type SpecImage,
  withImage,
  withPreservedDigest,
} from '../../domain/orchestration/images/preserved-digest.ts';
import type { ContentChange } from '../../domain/model/dependency.ts';
import type { ApiObject } from '../../domain/model/docker-api.ts';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import { proxyNetworkNames } from '../../domain/proxy/service.ts';
import { sameData } from '../../domain/common/same-data.ts';
import { envSecretsOf } from '../../domain/spec/env-secrets.ts';
import { checkHttpLabels, httpRoutesOf } from '../../domain/spec/labels/http.ts';
import { checkServiceLabelNames } from '../../domain/spec/labels/known.ts';
import { checkServiceSpec, convertServiceSpec } from '../../domain/spec/service.ts';
import type { RehearsedCall } from './rehearsal.ts';
import { serviceChange } from './service-change.ts';
import { userMessage } from '../../client/user-message.ts';

export interface PlanRow {
  /** `+`: created. `~`: changed. `-`: removed. `!`: the daemon would refuse it. `?`: it is unknown whether it would change. */
  readonly mark: '+' | '~' | '-' | '!' | '?';
  readonly text: string;
  readonly details: readonly string[];
}

export interface PlanFacts {
  /** True if the deploy may give a secret or config new content under the same name. `docker stack deploy` refuses that. */
  readonly renewsContents?: boolean | undefined;
  /** The image that the manager would give each service; unknown if it refuses the stack. */
  readonly images?: ReadonlyMap<string, SpecImage> | undefined;
  /** The secrets that the manager has compared, by their names. */
  readonly secrets?: ReadonlyMap<string, ContentChange> | undefined;
}

/** The object that a row is about. */
interface Subject {
  readonly step: RehearsedCall;
  /** The object as it is currently deployed. */
  readonly found: ApiObject | undefined;
  readonly name: string;
  /** Builds the object's row. The suffix follows the object's kind and name. */
  readonly row: (mark: PlanRow['mark'], suffix?: string, details?: readonly string[]) => PlanRow;
}

const unknownContent = 'unknown whether its content would change';

/**
 * Returns the plan row for one recorded request of `docker stack deploy`, or undefined if the request changes nothing.
 * @param found The object as it is currently deployed.
 * @param networks The IDs of the swarm's networks, by name.
 */
export function planRow(
  step: RehearsedCall,
  found: ApiObject | undefined,
  networks: ReadonlyMap<string, string>,
  facts: PlanFacts = {},
): PlanRow | undefined {
  const { noun, verb, word: idOrName, body } = step;
  const requested = (body ?? {}) as { readonly Name?: string };
  const name = requested.Name ?? found?.Spec?.Name ?? found?.Name ?? idOrName;
  const row: Subject['row'] = (mark, suffix = '', details = []) => ({
    mark,
    text: `${noun} ${name}${suffix}`,
    details,
  });
  if (verb === 'remove') return row('-');
  const subject = { step, found, name, row };
  if (noun === 'service') {
    try {
      return serviceRow(subject, networks, facts);
    } catch (error) {
      return row('!', `: ${userMessage(error)}`);
    }
  }
  if (verb === 'create') return row('+');
  return contentUpdateRow(subject, facts);
}

/** Returns the row for a created or updated service. Throws the error with which the daemon would refuse the spec. */
function serviceRow(
  { step, found, name, row }: Subject,
  networks: ReadonlyMap<string, string>,
  { renewsContents, images, secrets }: PlanFacts,
): PlanRow | undefined {
  const { verb, body, apiVersion } = step;
  const before = verb === 'create' ? undefined : specOf(found?.Spec, '', networks);
  const image = images?.get(name);
  const resolved = image ? withImage(body, image) : withPreservedDigest(body, found?.Spec)?.spec;
  const spec = specOf(resolved ?? body, apiVersion, networks);
  validateAsDaemon(spec, before);
  const advice = startPeriodAdvice(spec);
  if (!before) return row('+', `: ${spec.TaskTemplate.ContainerSpec.Image}`, advice);

  const networkNames = new Map([...networks].map(([network, id]) => [id, network]));
  const planned = renewsContents ? withRenewedSecrets(spec, secrets) : spec;
  const change = serviceChange(before, withProxyNetwork(planned, before, networks), networkNames);
  return change && row('~', `: ${change.effect}`, [...change.fields, ...advice]);
}

/** Runs the daemon's own validations, each of which throws for an invalid spec. */
function validateAsDaemon(spec: ServiceSpec, before: ServiceSpec | undefined): void {
  checkServiceSpec(spec, before);
  checkServiceLabelNames(spec, before);
  checkHttpLabels(spec.Labels);
  envSecretsOf(spec.TaskTemplate.ContainerSpec, spec.Labels);
}

/** Returns the row for an updated secret or config. */
function contentUpdateRow(
  { step: { noun, body }, found, name, row }: Subject,
  { renewsContents, secrets }: PlanFacts,
): PlanRow | undefined {
  const { Labels, Data } = body as NonNullable<ApiObject['Spec']>;
  // The API never shows a secret's data, so only the manager can compare it. A secret with a driver has no data to compare.
  const isComparedByManager = noun === 'secret' && Boolean(Data);
  const content = isComparedByManager ? secrets?.get(name) : shownContentChange(found, Data);
  const hasOtherLabels = !sameData(Labels ?? {}, found?.Spec?.Labels ?? {});
  // The content is undefined if the manager has not compared the secret.
  if (content === undefined && hasOtherLabels) return row('~', `: labels; ${unknownContent}`);
  if (content === undefined) return row('?', `: ${unknownContent}`);
  if (content !== 'unchanged' && !renewsContents)
    return row('!', `: content is immutable; rename it, or use natswarm ${noun} update`);
  if (content === 'changed') return row('~', ': new content; the tasks that use it are replaced');
  return hasOtherLabels ? row('~', ': labels') : undefined;
}

/** Compares new content with the content that the API shows, as it does for a config. Content that it does not show counts as unchanged. */
const shownContentChange = (
  found: ApiObject | undefined,
  data: string | undefined,
): ContentChange =>
  found?.Spec?.Data === undefined || data === found.Spec.Data ? 'unchanged' : 'changed';

/** Gives changed secrets a placeholder ID. The docker CLI refers to the current version, but the deploy would use a new one. */
function withRenewedSecrets(spec: ServiceSpec, secrets: PlanFacts['secrets']): ServiceSpec {
  const { ContainerSpec: container } = spec.TaskTemplate;
  const Secrets = container.Secrets?.map((one) =>
    secrets?.get(one.SecretName) === 'changed' ? { ...one, SecretID: 'planned' } : one,
  );
  const ContainerSpec = { ...container, ...(Secrets && { Secrets }) };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

/** Adds the proxy network to the spec of a service with routes, as the daemon would. */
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

/** Converts an API spec as the daemon would, and throws the same errors. */
function specOf(
  spec: unknown,
  apiVersion: string,
  networks: ReadonlyMap<string, string>,
): ServiceSpec {
  const networkId = (word: string): string => networks.get(word) ?? word;
  return convertServiceSpec(spec, { apiVersion, newName: () => '', networkId });
}
