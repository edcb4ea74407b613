/*
 * Handles the "interim": the time in which a release (a deploy or rollback) fetches its images, and others may still change the stack.
 * For each service, `base` is its spec when the fetch began, `planned` the release's spec, and `present` its spec now. The rules:
 *
 * 1. Another user's change survives if the release leaves that field, service, secret or config alone. Otherwise the release wins.
 * 2. The automatic rollback of an earlier release or update is not such a change: it must not undo a part of this release.
 * 3. A release needs the services that it changes, the jobs that it runs, and all their dependencies. If somebody has removed a needed
 *    service, the release creates that service again.
 */
import { withImageOf } from '../orchestration/images/with-image.ts';
import { isJob } from '../model/mode.ts';
import type { Baseline, StackContent } from '../model/release.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { isActive } from '../orchestration/planners/update-state.ts';
import { sameData } from '../common/same-data.ts';
import { isJobTemplate } from '../spec/job-template.ts';
import { dependenciesOf } from '../spec/required-services.ts';
import { scheduleOf } from '../spec/labels/schedule.ts';
import { stackOf } from '../spec/labels/stack.ts';
import type { View } from '../store/view.ts';
import { comparable, contentOf, newestOf, servicesOf, withUnusedFiles } from './content.ts';
import { unfinishedOf } from './history.ts';
import { mergeSpec } from './merge-spec.ts';
import { hasSameImage } from './shipped.ts';

const specIn = (services: StackContent['services'], name: string): ServiceSpec | undefined =>
  services.find(({ spec }) => spec.Name === name)?.spec;

/**
 * Returns the stack's state at the start of a release's image fetch, against which later changes are detected.
 * @param planned The state after a dry run of the release.
 */
export function baselineOf(view: View, planned: View, stack: string): Baseline {
  const { services, files } = withUnusedFiles(view, stack, contentOf(view, stack));
  const restorable = unfinishedOf(view, stack)?.work?.before?.files ?? [];
  // The secrets and configs that neither this release nor a rollback of the unfinished earlier one would change.
  const keptFiles = files
    .filter(({ kind, name, id }) => newestOf(planned, kind, name)?.id === id)
    .filter(({ name, id }) => !restorable.some((one) => one.name === name && one.id !== id));
  const fallbacks = fallbacksOf(view, stack).filter(
    ({ name, spec }) => !sameData(spec, specIn(services, name)),
  );
  return { services, keptFiles, fallbacks };
}

/**
 * Returns what an automatic rollback of the unfinished earlier release, or of a service's update, may do during the fetch (rule 2).
 * An entry with a spec may be restored. An entry without one is a service that may be removed, by that rollback or by `--prune`.
 */
function fallbacksOf(view: View, stack: string): Baseline['fallbacks'] {
  const { before, pruned = [] } = unfinishedOf(view, stack)?.work ?? {};
  const services = servicesOf(view, stack);
  const removable = services.filter(
    ({ id, spec }) => pruned.includes(id) || (before && !specIn(before.services, spec.Name)),
  );
  const previous = services
    .filter((one) => isActive(one) && one.spec.UpdateConfig?.FailureAction === 'rollback')
    .flatMap(({ previousSpec }) => previousSpec ?? []);
  const restorable = [...previous, ...(before?.services ?? []).map(({ spec }) => spec)];
  return [
    ...removable.map(({ spec }) => ({ name: spec.Name })),
    ...restorable.map((spec) => ({ name: spec.Name, spec })),
  ];
}

/** Reports whether a release changes the service or runs it. A deploy runs every job except templates and scheduled jobs. */
const isAffected = (base: ServiceSpec | undefined, spec: ServiceSpec): boolean =>
  !sameData(base && comparable(base), comparable(spec)) ||
  (isJob({ spec }) && !isJobTemplate(spec) && !scheduleOf(spec));

/** What has happened to a stack during a release's fetch. Without such a release, it reports no changes. */
export class Interim {
  readonly #view: View;
  readonly #baseline: Baseline | undefined;
  readonly #planned: StackContent['services'];

  constructor(view: View, releaseId = '') {
    const release = view.get('release', releaseId);
    this.#view = view;
    this.#baseline = release?.request?.baseline;
    this.#planned = release?.content.services ?? [];
  }

  /** Returns the secrets and configs that the release leaves alone, so that their newest versions stay in place. */
  get keptFiles(): Baseline['keptFiles'] {
    return this.#baseline?.keptFiles ?? [];
  }

  /** Reports whether somebody has created, changed or removed a service that the release leaves alone, so that the change survives. */
  keepsService(name: string): boolean {
    const { base, planned, present, fallbacks } = this.#versionsOf(name);
    if (this.#baseline === undefined || fallbacks.length > 0) return false;
    // If the release creates or removes the service, the release wins. If both specs are undefined, somebody else has created the service.
    if (base === undefined || planned === undefined) return base === planned;
    // Somebody has removed the service. It stays removed unless the release needs it (rule 3).
    if (present === undefined) return !this.#neededSpecs().has(planned);
    // A deploy runs even an unchanged job again.
    return sameData(base, planned) && !sameData(base, present) && !isJob({ spec: present });
  }

  /** Returns the release's spec with the changes that survive. */
  merged(wanted: ServiceSpec): ServiceSpec {
    const { base, planned, present, fallbacks: all } = this.#versionsOf(wanted.Name);
    if (!base || !planned || !present || sameData(base, present)) return wanted;
    const fallbacks = all.flatMap(({ spec }) => spec ?? []);
    // The present image survives if the release leaves the image alone, and somebody else has changed it. An automatic rollback does not
    // count as such a change.
    const keepsImage =
      hasSameImage(base, planned) &&
      ![base, ...fallbacks].some((one) => hasSameImage(one, present));
    const merged = mergeSpec({ base, wanted, present, fallbacks });
    return withImageOf(merged, keepsImage ? present : planned);
  }

  /** Returns the specs that the release changes or runs, and those on which they depend. */
  #neededSpecs(): ReadonlySet<ServiceSpec> {
    const specs = this.#planned.map(({ spec }) => spec);
    const needed = new Set(
      specs.filter((spec) => isAffected(this.#versionsOf(spec.Name).base, spec)),
    );
    // The loop also visits the specs that it adds.
    for (const spec of needed)
      for (const name of dependenciesOf(spec)) {
        const inStack = specIn(this.#planned, `${stackOf(spec.Labels)}_${name}`);
        const dependency = inStack ?? specIn(this.#planned, name);
        if (dependency) needed.add(dependency);
      }
    return needed;
  }

  #versionsOf(name: string) {
    return {
      base: specIn(this.#baseline?.services ?? [], name),
      planned: specIn(this.#planned, name),
      present: this.#view.serviceByName(name)?.spec,
      fallbacks: this.#baseline?.fallbacks.filter((one) => one.name === name) ?? [],
    };
  }
}
