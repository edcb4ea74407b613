/**
 * Parses and validates a service's autoscaling settings. They are labels, because Docker's spec has no fields for them.
 *
 * A replicated service autoscales between `min` and `max` replicas by one or more targets: CPU usage, memory usage, connections, or a
 * custom metric, which the code calls "load". With `min=0` it also scales to zero while it is idle, and then needs no target.
 * `scaleRuleOf` reads these settings from a stored spec, and ignores invalid values. `checkScaleLabels` refuses them in a new spec.
 */
import { durationWithin } from '../../common/duration.ts';
import { limits } from '../../common/limits.ts';
import { usesMesh } from '../../model/ports.ts';
import type { Labels, ServiceSpec, TaskSpec } from '../../model/spec.ts';
import { shortenedInTests } from '../../common/test-waits.ts';
import { invalid } from '../faults.ts';
import { metricValueIn } from '../custom-metric.ts';
import { labelOf } from './read.ts';
import { type ProbeUrl, probeUrlIn } from '../probe-url.ts';

const names = {
  min: 'natswarm.scale.min',
  max: 'natswarm.scale.max',
  cpu: 'natswarm.scale.cpu',
  memory: 'natswarm.scale.memory',
  url: 'natswarm.scale.url',
  target: 'natswarm.scale.target',
  metric: 'natswarm.scale.metric',
  connections: 'natswarm.scale.connections',
  idle: 'natswarm.scale.idle',
} as const;
export const scaleLabels = Object.values(names);

export type Measure = 'cpu' | 'memory';

/** One autoscaling target: on average, each task should use `share` times `reserved` of the measure. */
export interface ScaleTarget {
  /** What is measured. `load` is the service's custom metric. */
  readonly measure: Measure | 'load' | 'connections';
  /** The target usage, as a share of `reserved`. */
  readonly share: number;
  /** What a task reserves: processors, or bytes. For the custom metric and for connections, how much one task can handle. */
  readonly reserved: number;
  /** Whether the metric is that of all tasks together, rather than of each task. */
  readonly isOfService?: boolean;
}

/** A service's autoscaling settings: the bounds of its replica count, and its targets. */
export interface ScaleRule {
  /** The fewest replicas. With 0, the service scales to zero when it has no connections (`idleMsOf`). */
  readonly min: number;
  readonly max: number;
  readonly targets: readonly ScaleTarget[];
}

/** The flag of `docker service create` that reserves each resource. */
const reserveFlags: Readonly<Record<Measure, string>> = {
  cpu: '--reserve-cpu',
  memory: '--reserve-memory',
};
const percentMax = 1_000;

/** Parses a positive percentage, such as `70%` or `70`, into a fraction. Returns undefined for anything else. */
function shareIn(text: string): number | undefined {
  const percent = Number(/^(\d{1,4})\s*%?$/.exec(text)?.[1] ?? 0);
  return percent > 0 && percent <= percentMax ? percent / 100 : undefined;
}

/** Parses a whole number from `least` to the limit of replicas. Returns undefined for anything else. */
function countIn(text: string, least = 1): number | undefined {
  const count = /^\d{1,6}$/.test(text) ? Number(text) : -1;
  return count >= least && count <= limits.replicasMax ? count : undefined;
}

/** Returns what a task reserves, or its limit if it reserves nothing. */
function reservedBy({ Resources }: TaskSpec, measure: Measure): number {
  const { Reservations, Limits } = Resources ?? {};
  return measure === 'cpu'
    ? (Reservations?.NanoCPUs ?? Limits?.NanoCPUs ?? 0) / 1e9
    : (Reservations?.MemoryBytes ?? Limits?.MemoryBytes ?? 0);
}

function resourceTargetOf(
  { Labels, TaskTemplate }: ScalingSpec,
  measure: Measure,
): ScaleTarget | undefined {
  const share = shareIn(labelOf(Labels, names[measure]) ?? '');
  const reserved = reservedBy(TaskTemplate, measure);
  return share === undefined || reserved <= 0 ? undefined : { measure, share, reserved };
}

/** The source of a service's custom metric: its URL, and the name of the Prometheus metric in the response, if any. */
export interface LoadSource extends ProbeUrl {
  readonly metric: string | undefined;
}

/** Returns where nodes fetch the service's custom metric, or undefined if the service has no valid `natswarm.scale.url`. */
export function loadSourceOf(labels: Labels): LoadSource | undefined {
  const url = probeUrlIn(labelOf(labels, names.url) ?? '');
  return url && { ...url, metric: labelOf(labels, names.metric) };
}

/** Reports whether a bus client pushes the service's custom metric, instead of nodes querying a URL for it. */
export const takesPushedMetric = (labels: Labels): boolean =>
  labelOf(labels, names.target) !== undefined && labelOf(labels, names.url) === undefined;

/** Returns the target for the custom metric, or undefined unless the metric has a source and a positive target value. */
function loadTargetOf(labels: Labels): ScaleTarget | undefined {
  const source = loadSourceOf(labels);
  const reserved = metricValueIn(labelOf(labels, names.target) ?? '', undefined) ?? 0;
  const hasSource = source !== undefined || takesPushedMetric(labels);
  if (!hasSource || reserved <= 0) return undefined;
  // A URL without a host (`ownPort`) is queried on each task. Any other URL, and a pushed metric, measure the whole service.
  return { measure: 'load', share: 1, reserved, isOfService: source?.ownPort === undefined };
}

/** Returns the target for the number of connections per task, or undefined if the service does not scale by them. */
function connectionsTargetOf(labels: Labels): ScaleTarget | undefined {
  const reserved = countIn(labelOf(labels, names.connections) ?? '');
  return reserved === undefined ? undefined : { measure: 'connections', share: 1, reserved };
}

type ScalingSpec = Pick<ServiceSpec, 'Labels' | 'Mode' | 'TaskTemplate' | 'EndpointSpec'>;

/** Reports whether the service scales to zero while it has no connections, which `natswarm.scale.min=0` enables. */
const scalesToZero = (labels: Labels): boolean =>
  countIn(labelOf(labels, names.min) ?? '', 0) === 0;

/** Returns the service's autoscaling rule, or undefined if it does not autoscale. */
export function scaleRuleOf(spec: ScalingSpec): ScaleRule | undefined {
  const { Labels } = spec;
  const max = maxReplicasIn(Labels);
  if (max === undefined || spec.Mode.Replicated === undefined) return undefined;
  const targets = [
    resourceTargetOf(spec, 'cpu'),
    resourceTargetOf(spec, 'memory'),
    loadTargetOf(Labels),
    connectionsTargetOf(Labels),
  ].filter((target) => target !== undefined);
  const requestedMin = countIn(labelOf(Labels, names.min) ?? '1', 0) ?? 1;
  const min = Math.min(max, requestedMin);
  const autoscales = targets.length > 0 || min === 0;
  return autoscales ? { min, max, targets } : undefined;
}

/** Returns the most replicas, or undefined if the label is invalid or missing. For a service that scales to zero, the default is 1. */
function maxReplicasIn(labels: Labels): number | undefined {
  const text = labelOf(labels, names.max);
  if (text !== undefined) return countIn(text);
  return scalesToZero(labels) ? 1 : undefined;
}

const idleMsDefault = 300_000;
/** The shortest idle time, ms. It must span several of the nodes' reports. */
const idleMsMin = shortenedInTests(30_000);
const idleMsMax = 30 * 86_400_000;
const idleIn = (text: string): number | undefined => durationWithin(text, idleMsMin, idleMsMax);

/** Returns the time without connections after which the service scales to zero, ms, or undefined if it never does. */
export const idleMsOf = (spec: ScalingSpec): number | undefined =>
  scaleRuleOf(spec)?.min === 0
    ? (idleIn(labelOf(spec.Labels, names.idle) ?? '') ?? idleMsDefault)
    : undefined;

/** Reports whether the service is scaled to zero until a client connects. */
export const isAsleep = (spec: ScalingSpec): boolean =>
  spec.Mode.Replicated?.Replicas === 0 && idleMsOf(spec) !== undefined;

/** Reports whether nodes count the service's connections. */
export const isCounted = (spec: ScalingSpec): boolean => {
  const { min, targets = [] } = scaleRuleOf(spec) ?? {};
  return min === 0 || targets.some(({ measure }) => measure === 'connections');
};

/** Reports whether nodes measure the CPU and memory usage of the service's tasks for autoscaling. */
export const isMeasured = (labels: Labels): boolean =>
  labelOf(labels, names.cpu) !== undefined || labelOf(labels, names.memory) !== undefined;

/** Throws for autoscaling labels that are invalid, incomplete, or do not fit the service's spec. */
export function checkScaleLabels(spec: ScalingSpec): void {
  const { Labels, Mode } = spec;
  // Errors that concern all autoscaling labels name the first one.
  const firstLabel = scaleLabels.find((name) => labelOf(Labels, name) !== undefined);
  if (firstLabel === undefined) return;
  if (Mode.Replicated === undefined)
    throw invalid(`label ${firstLabel} is for services in mode replicated`);
  checkCountLabel(Labels, names.min, 0);
  checkCountLabel(Labels, names.max, 1);
  checkHasMax(Labels, firstLabel);
  checkLoadLabels(Labels);
  checkConnectionLabels(spec);
  const hasMetric = isMeasured(Labels) || loadTargetOf(Labels) !== undefined || isCounted(spec);
  if (!hasMetric)
    throw invalid(
      `label ${firstLabel} needs ${names.connections}, ${names.cpu}, ${names.memory} or ${names.target}`,
    );
  checkResourceLabels(spec);
  checkMinNotAboveMax(spec);
}

function checkCountLabel(labels: Labels, name: string, least: number): void {
  const text = labelOf(labels, name);
  if (text !== undefined && countIn(text, least) === undefined)
    throw invalid(`label ${name} must be a number from ${least} to ${limits.replicasMax}`);
}

/** Throws if the maximum is missing. Only a service that scales to zero and has no target may omit it. */
function checkHasMax(labels: Labels, firstLabel: string): void {
  if (labelOf(labels, names.max) !== undefined) return;
  const targetLabel = [names.cpu, names.memory, names.url, names.target, names.connections].find(
    (name) => labelOf(labels, name) !== undefined,
  );
  const mayOmitMax = targetLabel === undefined && scalesToZero(labels);
  if (!mayOmitMax) throw invalid(`label ${targetLabel ?? firstLabel} needs the label ${names.max}`);
}

/** Throws for invalid or incomplete labels of the custom metric. */
function checkLoadLabels(labels: Labels): void {
  const url = labelOf(labels, names.url);
  const target = labelOf(labels, names.target);
  const metric = labelOf(labels, names.metric);
  if (url === undefined && metric !== undefined)
    throw invalid(`label ${names.metric} needs the label ${names.url}`);
  if (url === undefined && target === undefined) return;
  if (url !== undefined && loadSourceOf(labels) === undefined)
    throw invalid(
      `label ${names.url} must be a URL such as http://:9100/load, which queries each task, or http://queue/length`,
    );
  if (target === undefined) throw invalid(`label ${names.url} needs the label ${names.target}`);
  if (loadTargetOf(labels) === undefined)
    throw invalid(`label ${names.target} must be a number above 0, such as 100`);
  if (metric !== undefined && !/^[a-zA-Z_:][\w:]{0,199}$/.test(metric))
    throw invalid(`label ${names.metric} must be the name of a metric, such as requests_in_flight`);
}

/** Reports whether the service has a virtual IP or a mesh port, which is where its connections are counted. */
const hasVirtualIpOrMeshPort = ({ EndpointSpec, TaskTemplate }: ScalingSpec): boolean =>
  usesMesh(EndpointSpec) ||
  (EndpointSpec?.Mode !== 'dnsrr' && (TaskTemplate.Networks ?? []).length > 0);

/** Throws for invalid labels of the two features that count connections: the target `connections`, and scale to zero. */
function checkConnectionLabels(spec: ScalingSpec): void {
  const connections = labelOf(spec.Labels, names.connections);
  const idle = labelOf(spec.Labels, names.idle);
  checkCountLabel(spec.Labels, names.connections, 1);
  const mayScaleToZero = scalesToZero(spec.Labels);
  if (idle !== undefined && !mayScaleToZero)
    throw invalid(`label ${names.idle} needs ${names.min}=0`);
  if (idle !== undefined && idleIn(idle) === undefined)
    throw invalid(`label ${names.idle} must be a duration from 30s to 30d, such as 10m`);
  const countsConnections = connections !== undefined || mayScaleToZero;
  if (!countsConnections || hasVirtualIpOrMeshPort(spec)) return;
  const label = mayScaleToZero ? `${names.min}=0` : names.connections;
  throw invalid(
    `label ${label} requires a published port or a virtual IP: set --publish or --network`,
  );
}

/** Throws unless each `cpu` or `memory` target is a percentage of something that the task reserves. */
function checkResourceLabels({ Labels, TaskTemplate }: ScalingSpec): void {
  for (const measure of ['cpu', 'memory'] as const) {
    const text = labelOf(Labels, names[measure]);
    if (text === undefined) continue;
    if (shareIn(text) === undefined)
      throw invalid(
        `label ${names[measure]} must be a percentage from 1 to ${percentMax}, such as 70%`,
      );
    if (reservedBy(TaskTemplate, measure) <= 0)
      throw invalid(
        `label ${names[measure]} is a percentage of the task's reservation: set ${reserveFlags[measure]}`,
      );
  }
}

function checkMinNotAboveMax(spec: ScalingSpec): void {
  const { min = 1, max = 1 } = scaleRuleOf(spec) ?? {};
  // The label is read again, because the rule has already lowered `min` to `max`.
  if (Number(labelOf(spec.Labels, names.min) ?? min) > max)
    throw invalid(`label ${names.min} must not be above ${names.max}`);
}
