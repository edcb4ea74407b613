import type { Spec } from '../model/docker-api.ts';
import { restartLabel } from '../spec/labels/compose.ts';
import { prunedConstraint } from '../spec/constraint.ts';
import { volumeLabels } from '../spec/labels/volume.ts';

/** The natswarm labels that a suspended service retains. */
const retainedLabels: readonly string[] = [
  volumeLabels.policy,
  volumeLabels.anonymous,
  restartLabel,
];

/** Returns a service's spec without tasks, ports and routes. A release uses it instead of a removal that it may have to undo. */
export function suspended<Given extends Spec>(spec: Given): Given {
  const labels = Object.entries(spec.Labels ?? {}).filter(
    ([name]) => !name.startsWith('natswarm.') || retainedLabels.includes(name),
  );
  const stopped = spec.Mode.Replicated
    ? { Mode: { Replicated: { Replicas: 0 } } }
    : { TaskTemplate: { ...spec.TaskTemplate, Placement: { Constraints: [prunedConstraint] } } };
  return { ...spec, ...stopped, Labels: Object.fromEntries(labels), EndpointSpec: { Mode: 'vip' } };
}
