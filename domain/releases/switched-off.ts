/** A failing service stops failing when it is scaled to 0, but that does not show that its version works. */
import { isGlobal, isJob } from '../model/mode.ts';
import type { Release } from '../model/release.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../common/task-state.ts';
import { contentOf, driftedIn } from './content.ts';
import { currentOf } from './history.ts';

/** Reports whether a service is at 0/0 replicas: it is scaled to 0, or it is global and has no node. */
export function isSwitchedOff(view: View, name: string): boolean {
  const service = view.serviceByName(name);
  if (service === undefined || isJob(service)) return false;
  if (!isGlobal(service)) return service.spec.Mode.Replicated?.Replicas === 0;
  return ![...view.tasksOfService(service.id)].some(({ desired }) => isWanted(desired));
}

/** Returns the services that have failed the release, or have entered a restart loop in it. */
function culpritsOf({ failure, loop, content }: Release): readonly string[] {
  const failed = content.services
    .filter(({ spec }) => spec.Mode.Replicated?.Replicas !== 0)
    .map(({ spec }) => spec.Name)
    .filter((name) => failure?.services.some((one) => one.name === name));
  return loop ? [...failed, loop.service] : failed;
}

/** Reports whether the stack still has the images of a faulty release, and only seems healthy because the faulty service is off. */
export function hidesFault(view: View, stack: string): boolean {
  const release = currentOf(view, stack);
  if (release === undefined) return false;
  if (!culpritsOf(release).some((name) => isSwitchedOff(view, name))) return false;
  return !driftedIn(release.content, contentOf(view, stack)).some((one) => one.hasOtherImage);
}
