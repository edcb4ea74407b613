// The calls ("steps") that bring a CSI volume to the state that `plan-volume.ts` has planned. A volume is created, published (attached)
// to a node, unmounted there (`leave`), unpublished (detached), and finally removed. The leader gets the next steps from `stepsToBegin`,
// and stores each result with `stepDone` or `stepFailed`.
import { limits } from '../../common/limits.ts';
import type { ClusterVolume, VolumeInfo, VolumePublication } from '../../model/volume.ts';
import type { Labels } from '../../model/spec.ts';
import type { Change } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { withPublishState } from './plan-volume.ts';

/** A call to a volume's CSI plugin. It runs on the leader's node, except for `leave`, which unmounts on the volume's node. */
export type VolumeStep =
  | { readonly do: 'create' }
  | { readonly do: 'remove' }
  | { readonly do: 'publish' | 'leave' | 'unpublish'; readonly nodeId: string };

const stepOf = {
  'pending-publish': 'publish',
  published: undefined,
  'pending-node-unpublish': 'leave',
  'pending-controller-unpublish': 'unpublish',
} as const;

/** Returns all steps that are still to be done for a volume. */
export function stepsOf({ info, isRemoved, publications }: ClusterVolume): readonly VolumeStep[] {
  if (info === undefined) return [{ do: isRemoved === true ? 'remove' : 'create' }];
  if (publications.length === 0) return isRemoved === true ? [{ do: 'remove' }] : [];
  return publications.flatMap(({ nodeId, state }): readonly VolumeStep[] => {
    const verb = stepOf[state];
    return verb === undefined ? [] : [{ do: verb, nodeId }];
  });
}

/**
 * Returns the steps to begin. As CSI demands, a volume's controller gets one call at a time, since a second could overtake the first.
 * A node that is down gets no request until it is back.
 * @param running the steps of this volume that are in progress
 * @param mayTry returns false for a step that has failed and is backing off
 */
export function stepsToBegin(
  view: View,
  volume: ClusterVolume,
  running: readonly VolumeStep[],
  mayTry: (step: VolumeStep) => boolean = () => true,
): readonly VolumeStep[] {
  let isControllerBusy = running.some(isOfController);
  const steps: VolumeStep[] = [];
  for (const step of stepsOf(volume)) {
    const isRunning = running.some((one) => isSameStep(one, step));
    if (isRunning || !mayTry(step)) continue;
    if (step.do === 'leave') {
      if (view.node(step.nodeId)?.status.state !== 'down') steps.push(step);
    } else if (!isControllerBusy) {
      isControllerBusy = true;
      steps.push(step);
    }
  }
  return steps;
}

/** Reports whether this step is still to be done for the volume. */
export const isDue = (volume: ClusterVolume, step: VolumeStep): boolean =>
  stepsOf(volume).some((one) => isSameStep(one, step));

const isOfController = (step: VolumeStep): boolean => step.do !== 'leave';

/** The result of a step: the volume that was created, or that is still to be deleted, or the publish context for the node. */
export interface StepResult {
  readonly info?: VolumeInfo;
  readonly context?: Labels;
}

/** Records a completed step. It changes nothing if the step is not due any longer, for example because another leader has done it. */
export function stepDone(
  view: View,
  id: string,
  step: VolumeStep,
  { info, context }: StepResult,
): readonly Change[] {
  const volume = view.get('volume', id);
  if (volume === undefined) return [];
  // A finished `create` is recorded even if a user has removed the volume meanwhile, because the plugin's volume must then be deleted.
  const isCreated = step.do === 'create' && volume.info === undefined;
  if (!isCreated && !isDue(volume, step)) return [];
  if (step.do === 'remove' && info === undefined) return [{ op: 'delete', kind: 'volume', id }];
  // A removal that returns `info` has found a volume that is still to be deleted, so that is recorded as after a creation.
  if (step.do === 'create' || step.do === 'remove')
    return info === undefined
      ? []
      : [{ op: 'patch', kind: 'volume', id, fields: { info, error: undefined } }];
  const publications = volume.publications.flatMap((one): readonly VolumePublication[] => {
    if (one.nodeId !== step.nodeId) return [one];
    if (step.do === 'publish')
      return [{ ...withPublishState(one, 'published'), ...(context && { context }) }];
    return step.do === 'leave' ? [withPublishState(one, 'pending-controller-unpublish')] : [];
  });
  return [{ op: 'patch', kind: 'volume', id, fields: { publications } }];
}

/** Notes why a step has failed, for users who wait for it. */
export function stepFailed(
  view: View,
  id: string,
  step: VolumeStep,
  reason: string,
): readonly Change[] {
  const volume = view.get('volume', id);
  if (volume === undefined || !isDue(volume, step)) return [];
  const error = reason.slice(0, limits.pluginErrorLengthMax);
  const nodeId = nodeOfStep(step);
  // The error is stored on the node's publication, or on the volume itself if the step has no node.
  const target = nodeId === '' ? volume : volume.publications.find((one) => one.nodeId === nodeId);
  if (target?.error === error) return [];
  const publications = volume.publications.map((one) =>
    one.nodeId === nodeId ? { ...one, error } : one,
  );
  const fields = nodeId === '' ? { error } : { publications };
  return [{ op: 'patch', kind: 'volume', id, fields }];
}

export const isSameStep = (a: VolumeStep, b: VolumeStep): boolean =>
  a.do === b.do && nodeOfStep(a) === nodeOfStep(b);

/** Returns the ID of the step's node, or '' for a step that concerns the whole volume. */
export const nodeOfStep = (step: VolumeStep): string => ('nodeId' in step ? step.nodeId : '');
