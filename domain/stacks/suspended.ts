import type { Spec } from '../model/docker-api.ts';
import { restartLabel } from '../spec/compose-labels.ts';
import { prunedConstraint } from '../spec/constraint.ts';
import { volumeLabels } from '../spec/volume-labels.ts';

const kept: readonly string[] = [volumeLabels.policy, volumeLabels.anonymous, restartLabel];

/** The spec of a service without tasks, ports and routes. It stands in for a removal that may have to be undone. */
export function suspended<Given extends Spec>(spec: Given): Given {
  const labels = Object.entries(spec.Labels ?? {}).filter(
    ([name]) => !name.startsWith('natswarm.') || kept.includes(name),
  );
  const stopped = spec.Mode.Replicated
    ? { Mode: { Replicated: { Replicas: 0 } } }
    : { TaskTemplate: { ...spec.TaskTemplate, Placement: { Constraints: [prunedConstraint] } } };
  return { ...spec, ...stopped, Labels: Object.fromEntries(labels), EndpointSpec: { Mode: 'vip' } };
}
