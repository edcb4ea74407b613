/** The labels with settings. Misspelled ones are refused, because a nightly job without its schedule would run at once. */
import type { Labels, ServiceSpec } from '../../model/spec.ts';
import { suggestionOrChoices, nearest } from '../../common/nearest.ts';
import { satisfiesLabel } from '../constraint.ts';
import { accessLabels } from './access.ts';
import { backupLabels } from './backup.ts';
import { canaryLabels } from './canary.ts';
import { clientLabel } from './client.ts';
import { clusterLabels, swarmNameLabel } from './cluster.ts';
import { groupsLabel, noNewPrivilegesLabel, restartLabel, sidecarLabel } from './compose.ts';
import { drainLabel } from './drain.ts';
import { engineLabels } from './engine.ts';
import { envSecretsLabel } from '../env-secrets.ts';
import { invalid } from '../faults.ts';
import { dispatchLabels, jobTemplateLabels } from '../job-template.ts';
import { outageGraceLabel } from './outage.ts';
import { httpLabels, labelsOfSameRoute, withoutRouteName } from './http.ts';
import { jobLabels } from './job.ts';
import { labelDescriptions } from './descriptions.ts';
import { placementLabel, priorityLabel, startLabel, zoneLabel } from './read.ts';
import { volumeBackupLabels } from './mount.ts';
import { publishLabels } from './publish.ts';
import { quorumLabel } from './quorum.ts';
import { gateLabels } from './gate.ts';
import { scaleLabels } from './scale.ts';
import { scheduleLabels } from './schedule.ts';
import { tmpfsLabel } from './tmpfs.ts';
import { directoriesLabel, volumeLabels } from './volume.ts';
import { protectLabel } from './protect.ts';
import { runLabel } from './run.ts';
import { shipLabel } from './ship.ts';
import { windowLabels } from './window.ts';

/** The labels that each kind of object accepts. A label without a description does not compile. */
export const knownLabels = {
  service: [
    ...scheduleLabels,
    ...Object.values(jobLabels),
    ...Object.values(jobTemplateLabels),
    ...Object.values(dispatchLabels),
    ...windowLabels,
    ...canaryLabels,
    ...publishLabels,
    ...gateLabels,
    ...scaleLabels,
    placementLabel,
    priorityLabel,
    startLabel,
    restartLabel,
    clientLabel,
    directoriesLabel,
    ...Object.values(volumeLabels),
    ...Object.values(httpLabels),
    drainLabel,
    outageGraceLabel,
    quorumLabel,
    protectLabel,
    shipLabel,
    runLabel,
  ],
  container: [
    ...accessLabels,
    sidecarLabel,
    groupsLabel,
    envSecretsLabel,
    noNewPrivilegesLabel,
    tmpfsLabel,
    ...Object.values(engineLabels),
    ...Object.values(backupLabels),
  ],
  cluster: [...clusterLabels, swarmNameLabel, volumeLabels.policy, outageGraceLabel],
  node: [zoneLabel, satisfiesLabel],
  volume: Object.values(volumeBackupLabels),
  network: [],
} as const satisfies Readonly<Record<string, readonly (keyof typeof labelDescriptions)[]>>;

/** A kind of object that has labels. */
type Holder = keyof typeof knownLabels;
const holders = Object.keys(knownLabels) as readonly Holder[];
const acceptedBy = (holder: Holder): readonly string[] => knownLabels[holder];
const allLabelNames: readonly string[] = Object.keys(labelDescriptions);

/** How to set a label on each kind of object. The text ends the error about a label that was put on the wrong kind. */
const hints: Readonly<Record<Holder, string>> = {
  service: ': --label, in a stack file "labels" below "deploy"',
  container: ': --container-label, in a stack file "labels" of the service instead of "deploy"',
  cluster: ': natswarm swarm label',
  node: '',
  volume: ': --mount volume-label, in a Compose file "labels" in the top-level "volumes"',
  network: '',
};

/** Reports whether a label has natswarm's prefix, or is within two edits of a known label: `natswam.schedule`, `natswarm-schedule`. */
const resemblesOwnLabel = (name: string): boolean =>
  /^\s*natswarm\./i.test(name) || nearest(name, allLabelNames, 2) !== undefined;

/**
 * Throws for a label that looks like one of natswarm's, but does not exist for this kind of object.
 * @param before the object's present labels, which may stay
 */
export function checkLabelNames(holder: Holder, labels: Labels, before: Labels = {}): void {
  const accepted = acceptedBy(holder);
  for (const name of Object.keys(labels)) {
    // The label of a named HTTP route, such as `natswarm.http.admin.auth`, is listed as `natswarm.http.auth`.
    const genericName = withoutRouteName(name);
    if (accepted.includes(genericName) || Object.hasOwn(before, name)) continue;
    if (resemblesOwnLabel(name)) throw invalid(refusalText(holder, name));
  }
}

/** Explains why a label is refused: it belongs on another kind of object, or it does not exist. */
function refusalText(holder: Holder, name: string): string {
  const genericName = withoutRouteName(name);
  const rightPlaces = holders
    .filter((one) => acceptedBy(one).includes(genericName))
    .map((one) => `the ${one}'s${hints[one]}`);
  if (rightPlaces.length > 0) return `label ${name} is ${rightPlaces.join('; or ')}`;

  const accepted = acceptedBy(holder);
  if (accepted.length === 0)
    return `unknown label ${name}: a ${holder} has none that begin with natswarm`;
  // All labels share their prefix, so a short name must not count as similar to every other short one.
  const maxEdits = Math.min(
    Math.ceil(name.length / 3),
    Math.max(2, name.length - 'natswarm.'.length),
  );
  return `unknown label ${name}${suggestionOrChoices(name, labelsOfSameRoute(name) ?? accepted, maxEdits)}`;
}

/** Throws for unknown natswarm labels on a service or its containers. The labels in `before`, its present and previous specs, may stay. */
export function checkServiceLabelNames(
  { Labels: labels, TaskTemplate }: ServiceSpec,
  ...before: readonly (ServiceSpec | undefined)[]
): void {
  const ofServices = before.map((spec) => spec?.Labels);
  checkLabelNames('service', labels, Object.assign({}, ...ofServices));
  const ofContainers = before.map((spec) => spec?.TaskTemplate.ContainerSpec.Labels);
  const containerLabels = TaskTemplate.ContainerSpec.Labels ?? {};
  checkLabelNames('container', containerLabels, Object.assign({}, ...ofContainers));
}
