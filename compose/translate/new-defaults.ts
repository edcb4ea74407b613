// Defaults that make new services behave as under Compose. A service that was migrated, or deployed by an earlier natswarm version, does
// not get them, because they would change it or replace its tasks.
import type { ApiService } from '../../domain/model/docker-api.ts';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import { ownNameLabel } from '../../domain/spec/labels/own-name.ts';
import { isTmpfsEntry, tmpfsLabel, tmpfsParts } from '../../domain/spec/labels/tmpfs.ts';
import { dataPathsOf } from '../../domain/orchestration/volume-placement/bound-data.ts';
import {
  firstSlotOf,
  writtenVolumesOf,
} from '../../domain/orchestration/volume-placement/claims.ts';
import { tmpfsEntriesOf } from './mounts.ts';
import type { ComposeService } from './service.ts';
import { withDeployLabels } from './stateful.ts';

const startPeriodS = 300;
/** Matches a health check interval below 5 s. During a start period the engine checks only every 5 s, unless `start_interval` is set. */
const shortInterval = /^(?:[1-4](?:\.\d+)?s|[\d.]+ms)$/;

/** Gives a health check a default start period. Compose lets an unhealthy container finish a slow first start; a swarm replaces it. */
export function withStartPeriod(
  service: ComposeService,
  deployed: ApiService | undefined,
): ComposeService {
  const { healthcheck: check } = service;
  if (!check || check.disable || check.test?.[0] === 'NONE') return service;
  // 0s is the default, which public files often spell out
  if ((check.start_period ?? '0s') !== '0s') return service;
  const present = deployed?.Spec.TaskTemplate.ContainerSpec?.Healthcheck;
  // A deployed service gets the default only if it already has it. The API's durations are in nanoseconds.
  if (deployed !== undefined && present?.StartPeriod !== startPeriodS * 1e9) return service;
  const { interval = '' } = check;
  const startInterval = shortInterval.test(interval) && { start_interval: interval };
  return {
    ...service,
    healthcheck: { ...startInterval, ...check, start_period: `${startPeriodS}s` },
  };
}

/**
 * Labels a new service so that, if it has a single replica, that task resolves the service's name to the task's own address.
 * An application can then listen on its service's name, as it can under Compose.
 */
export function withOwnName(
  service: ComposeService,
  deployed: ApiService | undefined,
): ComposeService {
  // The value `task` selects the task's address. A deployed service keeps the value that it has, or stays without the label.
  const value = deployed === undefined ? 'task' : deployed.Spec.Labels?.[ownNameLabel];
  return value === undefined ? service : withDeployLabels(service, { [ownNameLabel]: value });
}

/** Returns a note if the default start period would delay a rollback while the service's only task is down. */
export function startPeriodAdvice(spec: ServiceSpec): string[] {
  const { Mode, UpdateConfig, TaskTemplate } = spec;
  const hasDefaultStartPeriod =
    TaskTemplate.ContainerSpec.Healthcheck?.StartPeriod === startPeriodS * 1e9;
  const isDownDuringUpdate =
    Mode.Replicated?.Replicas === 1 && UpdateConfig?.Order !== 'start-first';
  const mayHaveData =
    writtenVolumesOf(firstSlotOf({ id: '', spec, specVersion: 0 })).length > 0 ||
    dataPathsOf(TaskTemplate).length > 0;
  const advice = `Note: if an update never becomes healthy, the service is down for ${startPeriodS / 60} min before its rollback. Set a shorter healthcheck.start_period${mayHaveData ? '' : ', or the update order start-first'}.`;
  return hasDefaultStartPeriod && isDownDuringUpdate && UpdateConfig?.FailureAction === 'rollback'
    ? [advice]
    : [];
}

/** Puts a service's tmpfs entries in a container label. Entries without options are listed too, so that options added later apply. */
export function withTmpfsOptions(
  service: ComposeService,
  deployed: ApiService | undefined,
): ComposeService {
  const entries = tmpfsEntriesOf(service).filter(isTmpfsEntry);
  const { Labels: labels, Mounts: mounts } = deployed?.Spec.TaskTemplate.ContainerSpec ?? {};
  // The label replaces the tasks, so it is added only together with a new tmpfs mount. Compose prints `$` as `$$`.
  const isNew = (entry: string): boolean =>
    !mounts?.some(({ Target }) => Target === tmpfsParts(entry)[0].replaceAll('$$', '$'));
  const applies = labels?.[tmpfsLabel] !== undefined || entries.some(isNew);
  if (entries.length === 0 || !applies) return service;
  return { ...service, labels: { [tmpfsLabel]: entries.join(' '), ...service.labels } };
}

/**
 * Replaces an empty entrypoint with `[""]`, which clears the image's entrypoint. A swarm service would treat the empty list as absent.
 * Clearing the entrypoint also drops the image's command, so it is done only if the service sets a `command`. A deployed service is changed
 * only if it already overrides the image's entrypoint.
 */
export function withEntrypointCleared(
  service: ComposeService,
  deployed: ApiService | undefined,
): ComposeService {
  const mayClear =
    deployed === undefined || Boolean(deployed.Spec.TaskTemplate.ContainerSpec?.Command?.length);
  return service.entrypoint?.length === 0 && service.command?.length && mayClear
    ? { ...service, entrypoint: [''] }
    : service;
}
