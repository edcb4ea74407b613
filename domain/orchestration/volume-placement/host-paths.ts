import type { HostPath } from '../../model/host-path.ts';
import { isOutdated } from '../../model/node-state.ts';
import { needsUpgrade } from '../../model/reason.ts';
import { shellWord } from '../../common/shell.ts';
import { directoriesLabel, volumeLabels } from '../../spec/labels/volume.ts';
import type { Draft } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { dataPathsOf } from './bound-data.ts';
import { type Claimant, claimantsOf, stableName, waitsForData, withSidecars } from './claims.ts';
import { hostOfCopy } from './copies.ts';
import {
  cleanPath,
  directoriesIn,
  directoryOfMount,
  isSystemPath,
  isWithin,
} from './directories.ts';
import { conditionOf } from './notices.ts';
import { adoptionAdvice } from './outage.ts';
import { asOriginal } from '../../model/service-copy.ts';

/*
 * A replica stays on the node whose local disk has the files of its writable bind mounts. The swarm records where that is
 * (`domain/volumes/discovery/host-paths.ts`), and the service's labels decide whether the record counts.
 */

/** A writable bind mount that may hold data. */
export interface WrittenPath {
  /** The mount's source as written in the spec, possibly with a template. */
  readonly source: string;
  readonly path: string;
}

/** Returns the writable bind mounts of a slot (one replica), without system paths and without paths that vary by task or node. */
export const writtenPathsOf = (slot: Claimant): readonly WrittenPath[] =>
  dataPathsOf(slot.spec)
    .map((source) => ({ source, path: cleanPath(stableName(source, slot)) }))
    .filter(({ path }) => path.startsWith('/') && !isSystemPath(path));

/** Reports whether two paths have files in common. */
export const overlaps = (a: string, b: string): boolean => isWithin(a, b) || isWithin(b, a);

/** A written path that keeps a replica on a node, together with the record (`HostPath`) that names the node. */
export interface PinnedPath extends HostPath, WrittenPath {
  readonly serviceName: string;
}

/** Returns the paths that keep a slot on their node, including its sidecars' paths. Paths in `natswarm.directories` are left out. */
export const pinnedPathsOf = (view: View, task: Claimant): readonly PinnedPath[] =>
  withSidecars(view, task)
    .map(asOriginal)
    .flatMap((slot) => {
      const service = view.service(slot.serviceId);
      return service ? pinsOf(view, service, slot) : [];
    });

/** Returns the slot's written paths without those in the label `natswarm.directories`, which are either tracked or excluded. */
export function unlistedPathsOf(service: Draft<'service'>, slot: Claimant): readonly WrittenPath[] {
  const listed = directoriesIn(service.spec.Labels);
  return writtenPathsOf(slot).filter(
    ({ source }) => !directoryOfMount(listed, { Type: 'bind', Source: source }),
  );
}

function pinsOf(view: View, service: Draft<'service'>, slot: Claimant): readonly PinnedPath[] {
  const { paths } = view.get('hostPaths', service.spec.Name) ?? {};
  if (paths === undefined || !service.spec.Mode.Replicated || !waitsForData(view, service))
    return [];
  const recorded = paths.filter((one) => one.slot === slot.slot && !one.isAbandoned);
  return unlistedPathsOf(service, slot).flatMap((written) => {
    const record = recorded.findLast(({ path }) => overlaps(path, written.path));
    return record ? { ...record, ...written, serviceName: slot.serviceName } : [];
  });
}

/** Returns the paths that keep any replica of the service on their node. */
export const pinnedPathsOfService = (
  view: View,
  service: Draft<'service'>,
): readonly PinnedPath[] =>
  view.get('hostPaths', service.spec.Name)
    ? claimantsOf(service).flatMap((slot) => pinsOf(view, service, slot))
    : [];

/** Returns advice on moving a stopped replica and its files to another node. */
export const movePathAdvice = ({ path }: PinnedPath, host = 'NODE'): string =>
  `copy the files, and run "natswarm volume adopt ${shellWord(path)} --node ${shellWord(host)}"`;

/** Returns advice on the labels that let a replica start without the path's files. */
export const unpinAdvice = ({ source, serviceName }: PinnedPath): string =>
  `give ${serviceName} the label ${volumeLabels.policy}=prefer or ${directoriesLabel}=${cleanPath(source)}=none`;

/**
 * Explains why a task cannot run where its files are, with the remedies.
 * @param refusal the scheduler's reason for rejecting the node, if that is active
 */
export function pathProblem(view: View, pin: PinnedPath, refusal?: string): string {
  const node = view.node(pin.nodeId);
  if (isOutdated(node))
    return `${pin.path} is on node ${hostOfCopy(view, pin)}, which ${needsUpgrade}`;
  // This is empty, or advice for a server that has rejoined. It ends with "Otherwise ", so that the next words continue it.
  const rejoin = adoptionAdvice(view, pin.path, pin);
  const state = {
    removed: rejoin ? `was removed: ${rejoin}its files are out of reach` : 'was removed',
    down: `is down: ${rejoin}bring it back`,
    drained: 'is drained: activate it',
    paused: 'is paused: activate it',
    active: `does not fit (${refusal}): change the service`,
  }[conditionOf(node) ?? (node?.status.state === 'ready' ? 'active' : 'down')];
  return `${pin.path} is on a local disk of node ${hostOfCopy(view, pin)}, which ${state}. To move it, ${movePathAdvice(pin)}. To let it start without them, ${unpinAdvice(pin)}`;
}
