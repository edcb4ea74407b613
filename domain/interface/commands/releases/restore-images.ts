/** Rolls services back to earlier images. Unlike `Restore`, it keeps the rest of each spec, which an administrator may have changed. */
import type { Fault } from '../../../common/errors.ts';
import type { Release, StackContent } from '../../../model/release.ts';
import type { ServiceSpec } from '../../../model/spec.ts';
import { holdsBackMoreThanImage } from '../../../orchestration/planners/gates.ts';
import { withSpec } from '../../../orchestration/planners/next-version.ts';
import { hasSameImage } from '../../../releases/shipped.ts';
import type { View } from '../../../store/view.ts';
import { restoreServiceSpec } from '../service.ts';
import { type Draft, inAnyOrder } from './draft.ts';
import type { ShipTarget } from './ship-targets.ts';

/**
 * Writes the earlier images into the draft. As in any rollback, no job runs, and no update waits for canaries. The exception is a service
 * with an administrator's change that has yet to pass its gates. That stays in the spec, so it gets an ordinary update with gates.
 * @param withImage gives a spec the image of another, and so decides whether that image counts as shipped
 */
export function restoreImages(
  draft: Draft,
  targets: readonly ShipTarget[],
  withImage: (spec: ServiceSpec, source: ServiceSpec) => ServiceSpec,
): { readonly steps: readonly string[]; readonly refusals: readonly Fault[] } {
  const steps: string[] = [];
  const restore = ([service, old]: ShipTarget): void => {
    const spec = withImage(service.spec, old);
    draft.apply(
      holdsBackMoreThanImage(service)
        ? withSpec(service, spec, draft.ctx.now)
        : restoreServiceSpec(draft.view, draft.ctx, service, spec),
    );
    steps.push(`${spec.Name}: restored`);
  };
  const refusals = inAnyOrder(
    targets.map((target) => ({ name: target[0].spec.Name, run: () => restore(target) })),
  );
  return { steps, refusals };
}

/** Returns the services that still have the images of a failed ship, each with its spec from before. Somebody's newer image stays. */
export const failedImagesOf = (
  view: View,
  { content }: Release,
  before: StackContent,
  shipped: readonly string[],
): readonly ShipTarget[] =>
  content.services.flatMap(({ id, spec }): ShipTarget[] => {
    const service = shipped.includes(spec.Name) ? view.service(id) : undefined;
    const old = before.services.find((one) => one.id === id)?.spec;
    return service && old && hasSameImage(service.spec, spec) ? [[service, old]] : [];
  });
