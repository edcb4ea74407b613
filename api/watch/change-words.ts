/** Describes what an event has changed, for `natswarm audit`, `natswarm events` and the dashboard. It shows no values that may be secret. */

import type { EventData } from '../../domain/interface/events/schemas.ts';
import { counted } from '../../domain/common/words.ts';
import { imageName } from './row-of.ts';

/** A release writes these objects again even if their specs are the same. */
const rewrittenKinds: ReadonlySet<string> = new Set(['service', 'secret', 'config']);

/** Returns what happened, such as `web:1 → web:2, changed Env`, or just the action if the event has no details. */
export function changeWords(kind: string, action: string, data: EventData): string {
  if (action === 'removed') return action;
  if (kind === 'release') return releaseWords(action, data);
  if (kind === 'access') return accessWords(data);
  if (kind === 'task')
    return `task ${action === 'complete' ? 'succeeded' : action}${exitWords(data)}`;
  if (action === 'created') return createdWords(kind, data);
  if (data.command === 'service.move') return 'tasks moved';
  const parts = kind === 'node' ? nodeParts(data) : [...specParts(data), ...progressParts(data)];
  const isOfRelease = rewrittenKinds.has(kind) && data.command?.startsWith('release.') === true;
  return parts.join(', ') || (isOfRelease ? 'unchanged' : action);
}

const accessWords = ({ container = '', node, hostname = node }: EventData): string =>
  hostname === undefined ? container : `${container} on node ${hostname}`;

function createdWords(kind: string, { role, image = '', mode }: EventData): string {
  if (kind === 'node') return role === undefined ? 'created' : `joined as a ${role}`;
  if (kind !== 'service') return 'created';
  const replicas = mode?.Replicated?.Replicas;
  const count = replicas === undefined ? '' : `, ${counted(replicas, 'replica')}`;
  return `created, ${imageName(image)}${count}`;
}

/** Names the changed fields, except those in `shown`, which the caller describes with their values. `false` entries are ignored. */
function otherFields({ changed = [] }: EventData, shown: readonly (string | false)[]): string[] {
  const others = changed.filter((name) => !shown.includes(name));
  return others.length === 0 ? [] : [`changed ${others.join(' ')}`];
}

function specParts(data: EventData): readonly string[] {
  const { image = '', previousImage, previousReplicas, mode } = data;
  const hasImage = previousImage !== undefined;
  const hasReplicas = previousReplicas !== undefined;
  const parts: string[] = [];
  if (hasImage) parts.push(`${imageName(previousImage)} → ${imageName(image)}`);
  if (hasReplicas)
    parts.push(`replicas ${previousReplicas} → ${mode?.Replicated?.Replicas ?? 'none'}`);
  return [...parts, ...otherFields(data, [hasImage && 'Image', hasReplicas && 'Mode'])];
}

const exitWords = ({ exitCode }: EventData): string =>
  exitCode ? ` with exit code ${exitCode}` : '';

/** Describes the progress of a job's run, or of an update. */
function progressParts(data: EventData): readonly string[] {
  const { run, update, by } = data;
  if (run !== undefined) return [`run ${run.replace('-', ' ')}${exitWords(data)}`];
  // `by` is the sender of a command. The progress of an update is reported only for changes without `by`, which the leader makes itself.
  if (by !== undefined || update?.state === undefined) return [];
  if (update.state === 'updating') return ['update started'];
  // A new spec without a rollout, such as the autoscaler's, keeps the state of an earlier update.
  const isEarlier = update.state !== 'rollback_started' && specParts(data).length > 0;
  return isEarlier ? [] : [`update: ${update.state.replaceAll('_', ' ')}`];
}

function nodeParts(data: EventData): readonly string[] {
  const { state, previousState, availability, changed, role, previousRole, desiredRole } = data;
  const parts: string[] = [];
  if (previousState !== undefined && previousState !== state)
    parts.push(`${previousState} → ${state}`);
  if (changed?.includes('Availability') === true) parts.push(`availability ${availability}`);
  if (desiredRole !== undefined) parts.push(desiredRole === 'manager' ? 'promoted' : 'demoted');
  else if (previousRole !== undefined) parts.push(`${previousRole} → ${role}`);
  return [...parts, ...otherFields(data, ['Availability', desiredRole !== undefined && 'Role'])];
}

function releaseWords(outcome: string, { number, restores, isRepeat, error }: EventData): string {
  const qualifier = restores === undefined ? isRepeat && 'repeated' : `rollback to ${restores}`;
  const what = outcome === 'running' ? 'started' : outcome.replace('-', ' ');
  return `release ${number}${qualifier ? ` (${qualifier})` : ''} ${what}${error ? `: ${error}` : ''}`;
}
