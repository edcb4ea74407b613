import type { Labels, ServiceSpec } from '../../model/spec.ts';
import { invalid } from '../faults.ts';
import { labelOf } from './read.ts';
import { scaleLabels } from './scale.ts';
import { stackOf } from './stack.ts';

/** The replicas of a stack's services with the same value are the members of one database cluster. */
export const quorumLabel = 'natswarm.quorum';

const form = /^[A-Za-z0-9][\w.-]{0,62}$/;

interface Labelled {
  readonly Labels?: Labels | null | undefined;
  readonly Mode: { readonly Replicated?: unknown };
}

/** Returns the name of the service's cluster, as `STACK/VALUE` or `VALUE`; undefined if it is in none. */
export function quorumOf(spec: Labelled | undefined): string | undefined {
  const value: unknown = spec?.Labels?.[quorumLabel];
  const name = typeof value === 'string' ? value.trim() : '';
  if (!form.test(name) || !spec?.Mode?.Replicated) return undefined;
  const stack = stackOf(spec.Labels ?? {});
  return stack === undefined ? name : `${stack}/${name}`;
}

/** Reports whether the service's replicas are members of a replicated database. */
export const isMemberSpec = (spec: Labelled | undefined): boolean => quorumOf(spec) !== undefined;

export function checkQuorumLabel({ Labels: labels, Mode }: ServiceSpec): void {
  const value = labelOf(labels, quorumLabel);
  if (value === undefined) return;
  if (!form.test(value))
    throw invalid(
      `label ${quorumLabel} must be the name of a cluster, such as db: up to 63 letters, digits, dots, dashes or underscores`,
    );
  if (Mode.Replicated === undefined)
    throw invalid(`label ${quorumLabel} needs a replicated service, not a job or a global service`);
  const scaling = scaleLabels.find((name) => Object.hasOwn(labels, name));
  if (scaling !== undefined)
    throw invalid(
      `label ${quorumLabel} cannot be combined with ${scaling}, because autoscaling would add and remove members`,
    );
}

/**
 * Copies the service's present quorum label into the spec that a rollback restores. Otherwise, rolling back the deploy that added the
 * label would stop all database members at once. The restored spec loses its autoscaling labels, which cannot be combined with it.
 */
export function withQuorumOf(present: ServiceSpec, restored: ServiceSpec): ServiceSpec {
  const value = present.Labels[quorumLabel];
  if (value === undefined || !isMemberSpec(present)) return restored;
  const isKept = ([name]: readonly string[]): boolean => !scaleLabels.some((one) => one === name);
  const labels = Object.fromEntries(Object.entries(restored.Labels).filter(isKept));
  return { ...restored, Labels: { ...labels, [quorumLabel]: value } };
}
