/**
 * A service with the label `natswarm.protect` protects its stack from mistakes:
 *
 * 1. No command removes the stack's services, secrets, configs or networks directly. `docker stack rm` sends a command for each of them.
 * 2. A release may remove them, except a service that has the label itself.
 * 3. A deploy ends the protection of a service only if its user accepts that, and a rollback never does.
 * 4. The automatic rollback of a failed deploy removes whatever that deploy has added.
 *
 * The label does not restrict anybody: `docker service update --label-rm` ends the protection.
 */
import { daemonFault, type Fault } from '../common/errors.ts';
import { printableLine } from '../common/printable.ts';
import { shellWord } from '../common/shell.ts';
import { jobEndOf } from '../model/mode.ts';
import type { Service } from '../model/objects.ts';
import type { Labels, ServiceSpec } from '../model/spec.ts';
import { hasProtection, protectLabel } from '../spec/labels/protect.ts';
import { stackOf } from '../spec/labels/stack.ts';
import type { View } from '../store/view.ts';

/** The kinds of objects that a stack consists of. */
export const removableKinds = ['service', 'secret', 'config', 'network'] as const;
type Removable = (typeof removableKinds)[number];

/** Returns the services that protect this stack. */
export const protectorsOf = (view: View, stack: string | undefined): readonly Service[] =>
  stack === undefined ? [] : [...view.where('service', 'protects', stack)];

/** Throws if the stack is protected (rule 1). */
export function requireUnprotectedStack(view: View, stack: string | undefined): void {
  const [protector] = protectorsOf(view, stack);
  if (protector) throw protectedFault(`stack ${stack}`, protector.spec);
}

/** Throws if protection forbids the direct removal of this object (rule 1). An unknown object passes. */
export function requireRemovable(view: View, kind: Removable, id: string): void {
  const service = kind === 'service' ? view.service(id) : undefined;
  if (service !== undefined && (isFinishedOneOff(service) || service.attendance)) return;
  // A rotation leaves older versions of a secret or config behind, and its client removes them.
  if ((kind === 'secret' || kind === 'config') && view.get(kind, id)?.replacedBy) return;
  const labels: Labels | undefined = view.get(kind, id)?.spec.Labels;
  requireUnprotectedStack(view, stackOf(labels));
  // A service outside any stack protects only itself.
  if (service !== undefined && service.jobDigest === undefined && hasProtection(labels))
    throw protectedFault(`service ${service.spec.Name}`, service.spec);
}

/** A one-off job belongs to the program that has started it, and not to the stack. Its removal loses no work once it has ended. */
const isFinishedOneOff = (job: Service): boolean =>
  job.jobDigest !== undefined && jobEndOf(job) !== undefined;

const protectedFault = (what: string, { Name }: ServiceSpec): Fault =>
  daemonFault(
    'FailedPrecondition',
    `${what} is protected. To end that, run "docker service update --label-rm ${protectLabel} ${shellWord(Name)}"`,
  );

/**
 * Throws if a deploy has the files of another project than the stack came from. Both are the `name` that a Compose file declares, and
 * a file without one fits every stack.
 */
export function requireSameProject(stack: string, present?: string, given?: string): void {
  if (!present || !given || present === given) return;
  throw daemonFault(
    'FailedPrecondition',
    `stack ${stack} was deployed from the project ${present}, but these files have the name ${printableLine(given)}. If you intend that, run "natswarm deploy" with --allow-unsafe`,
  );
}

/**
 * Throws if a deploy would end the service's protection (rules 2 and 3).
 * @param next the service's new spec, or undefined if the deploy removes the service
 */
export function requireProtectionKept(present: ServiceSpec, next: ServiceSpec | undefined): void {
  if (!hasProtection(present.Labels) || hasProtection(next?.Labels)) return;
  const change = next === undefined ? 'removes this service, which has' : 'drops';
  throw daemonFault(
    'FailedPrecondition',
    `the deploy ${change} the label ${protectLabel}. If you intend that, run "natswarm deploy" with --allow-unsafe`,
  );
}
