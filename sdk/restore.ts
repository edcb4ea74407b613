// A connection cannot be persisted. In a snapshot it leaves a marker: its only enumerable field, `natswarmClient`.

import { SwarmError } from './errors.ts';

interface Marker {
  readonly natswarmClient: string;
}

/** Copies plain data. An object for which `replace` has a result is replaced by it. */
function mapObjects(value: unknown, replace: (part: object) => object | undefined): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => mapObjects(item, replace));
  const replacement = replace(value);
  if (replacement !== undefined) return replacement;
  // Class instances are not copied. They are recognized by the depth of their prototype chain, because `Object.prototype` differs
  // between realms, for example in jest.
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, part]) => [key, mapObjects(part, replace)]),
  );
}

function revivedError({
  name,
  code,
  message,
  reason,
}: Partial<SwarmError>): SwarmError | undefined {
  return name === 'SwarmError' && code ? new SwarmError(code, message ?? '', reason) : undefined;
}

/** Copies a persisted snapshot, replacing its connection markers with `swarm` and its serialized errors with `SwarmError`s. */
export function restoreSnapshot<Snapshot>(snapshot: Snapshot, swarm: Marker): Snapshot {
  const clients = new Set<unknown>();
  mapObjects(snapshot, (part) => {
    if ('natswarmClient' in part) clients.add(part.natswarmClient);
    return undefined;
  });
  return mapObjects(snapshot, (part) => {
    if (!('natswarmClient' in part)) return revivedError(part);
    // If the snapshot has one client, this connection replaces it whatever its ID, because a restarted task has a new one. Several
    // clients may belong to different swarms, so then the ID must match.
    return clients.size === 1 || part.natswarmClient === swarm.natswarmClient ? swarm : part;
  }) as Snapshot;
}

/**
 * Throws if an actor has no connection. Actors call it at their start, so that a forgotten `restore` gives an error that names the remedy.
 */
export function requireConnection(swarm: object | undefined, method = 'askUntil'): void {
  if (swarm !== undefined && method in swarm) return;
  throw new SwarmError(
    'FailedPrecondition',
    'the actor has no connection. Give it the input "swarm", or pass its persisted snapshot through swarm.restore(snapshot)',
  );
}
