import { isVolumeName } from '../../spec/labels/volume.ts';
import type { View } from '../../store/view.ts';
import { isDirectory } from '../../orchestration/volume-placement/directories.ts';
import { homePaths, type PathReports, reportOn } from './directory-checks.ts';
import type { Inventories } from './tracking.ts';

/** Matches the names of the engine's own anonymous volumes, which the nodes' volume inventories omit. */
const generatedName = /^[0-9a-f]{64}$/;

/**
 * Reports whether the nodes' reports prove that no node has the volume, or that a tracked directory has no data on any node recorded for
 * it.
 */
export function isKnownAbsent(
  view: View,
  name: string,
  inventories: Inventories,
  reports: PathReports,
): boolean {
  if (isDirectory(name)) {
    const found = homePaths(view, [name]).map(({ nodeId, path }) =>
      reportOn(reports, nodeId, path),
    );
    return found.length > 0 && found.every((report) => report?.isAbsent ?? report?.isEmpty);
  }
  if (!isVolumeName(name) || generatedName.test(name)) return false;
  return [...view.list('node')].every(({ id }) => inventories.get(id)?.has(name) === false);
}
