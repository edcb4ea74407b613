/** Decides which tasks the arguments of `natswarm logs` select. */
import type { ApiService, ApiTask } from '../../domain/model/docker-api.ts';
import { dispatchLabels } from '../../domain/spec/job-template.ts';
import { stackOf } from '../../domain/spec/labels/stack.ts';

/** A stack, or a service with all or some of its tasks. With both names, the service counts only while it belongs to that stack. */
export interface LogTarget {
  readonly stack?: string;
  /** The service's name. */
  readonly service?: string;
  /** A replica's number, or the node's ID for a global service. */
  readonly slot?: string;
  /** A task's whole ID. */
  readonly task?: string;
}

/** What a target needs to know of a service. */
export interface ServiceScope {
  readonly service: string;
  readonly stack: string | undefined;
  /** The template of a dispatched job. */
  readonly template?: string | undefined;
}

export const scopeOf = ({ Spec: { Name, Labels } }: ApiService): ServiceScope => ({
  service: Name,
  stack: stackOf(Labels ?? undefined),
  template: Labels?.[dispatchLabels.template],
});

/** Reports whether the target selects tasks of this service. A job template stands for its jobs. */
export const coversService = ({ stack, service }: LogTarget, scope: ServiceScope): boolean =>
  (stack === undefined || stack === scope.stack) &&
  (service === undefined || service === scope.service || service === scope.template);

export const coversTask = (
  target: LogTarget,
  task: ServiceScope & { readonly id: string; readonly slot: string },
): boolean =>
  coversService(target, task) &&
  (target.slot ?? task.slot) === task.slot &&
  (target.task ?? task.id) === task.id;

export const slotOf = ({ Slot, NodeID = '' }: Pick<ApiTask, 'Slot' | 'NodeID'>): string =>
  Slot ? String(Slot) : NodeID;

/** Returns the targets with exactly this name. A stack and a service may have the same name, which then selects both. */
export function targetsNamed(word: string, services: readonly ApiService[]): readonly LogTarget[] {
  const scopes = services.map(scopeOf);
  return [{ stack: word }, { service: word }].filter((target) =>
    scopes.some((scope) => coversService(target, scope)),
  );
}
