import type { EventData } from '../../domain/interface/events/schemas.ts';
import type { ClientEvent } from '../../api/clients/event-feed.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { changeWords } from '../../api/watch/change-words.ts';
import { senderText, kindAndNameOf } from '../../dashboard/model/sender-text.ts';

/** One change of the swarm, as `natswarm audit --json` prints it. It has no values of specs, since these may be secret. */
export interface AuditEntry {
  readonly id: string;
  readonly time: string;
  /** `client NAME`, `node ID` for the Docker API of a node, or `natswarm`. */
  readonly by: string;
  /** How the command reached the API of that node: `user NAME`, `certificate FINGERPRINT NAME` or `tcp ADDRESS`. */
  readonly via?: string;
  readonly command?: string;
  readonly kind: string;
  readonly name: string;
  readonly objectId: string;
  readonly change: string;
  /** For an exec or a port forward: the ID of the container's node. */
  readonly node?: string;
}

/**
 * Reports whether an event belongs in the audit log. Task events do only for scheduled jobs, where they show how a run ended.
 * A `natswarm run` has an entry of its own, so the creation and the removal of its job are left out.
 */
export const isAudited = ({ type, data }: ClientEvent): boolean => {
  const { service, isScheduled, command }: EventData = data;
  if (type.startsWith('natswarm.service.') && command?.startsWith('container.')) return false;
  return service === undefined || isScheduled === true;
};

export function auditEntry({ id, type, time, data: given }: ClientEvent): AuditEntry {
  const data = given as EventData;
  const [, kind = '', action = ''] = type.split('.');
  // a task is listed under its service
  const { service } = data;
  const object = service ?? data;
  const entry = {
    id,
    time,
    by: data.by ?? 'natswarm',
    ...(data.via !== undefined && { via: data.via }),
    ...(data.command !== undefined && { command: data.command }),
    kind: service === undefined ? kind : 'service',
    name: kind === 'cluster' ? 'swarm' : object.name || data.hostname || object.id || '',
    objectId: object.id ?? '',
    change: changeWords(kind, action, data),
  };
  if (kind !== 'access') return entry;
  const objectKind = data.id ? 'service' : 'container';
  return { ...entry, command: action, kind: objectKind, ...(data.node && { node: data.node }) };
}

export interface AuditFilter {
  readonly service?: string;
  readonly node?: string;
  readonly by?: string;
}

/** Reports whether an entry matches the `--service`, `--node` and `--by` flags. */
export function passesFilter(
  entry: AuditEntry,
  { service, node, by }: AuditFilter,
  hostnames: ReadonlyMap<string, string>,
): boolean {
  const isObject = (kind: string, word: string): boolean =>
    entry.kind === kind &&
    [entry.name, entry.objectId, hostnames.get(entry.objectId)].includes(word);
  const isAccessOn = (word: string): boolean =>
    entry.node !== undefined && [entry.node, hostnames.get(entry.node)].includes(word);
  const hasNoObjectFilter = service === undefined && node === undefined;
  const isChosen =
    hasNoObjectFilter ||
    (service !== undefined && isObject('service', service)) ||
    (node !== undefined && (isObject('node', node) || isAccessOn(node)));
  return isChosen && (by === undefined || namesOf(entry, hostnames).includes(by));
}

/** Returns all names by which `--by` can select the sender of a command. */
function namesOf(
  { by, via = '' }: AuditEntry,
  hostnames: ReadonlyMap<string, string>,
): readonly (string | undefined)[] {
  const [kind, name = ''] = kindAndNameOf(by);
  const words = via.split(' ');
  const hostname = hostnames.get(name);
  // the name in a certificate may have spaces
  const certificateName = words.slice(2).join(' ');
  return [by, name, hostname, `${kind} ${hostname}`, via, ...words, certificateName].filter(
    (word) => word !== '',
  );
}

/** Returns an entry's table cells: time, sender, command, object and change. Client-supplied text is sanitized for the terminal. */
export function auditRow(
  entry: AuditEntry,
  hostnames: ReadonlyMap<string, string>,
): readonly string[] {
  const { time, command = '-', kind, objectId, change } = entry;
  const sender = senderText(entry, (id) => hostnames.get(id));
  // a new node has no hostname yet
  const name = hostnames.get(objectId) || entry.name;
  const object = kind === 'cluster' ? name : `${kind} ${name}`;
  const seconds = time.replace(/\.\d+Z$/, 'Z');
  return [seconds, sender, command, object, change].map(printableLine);
}
