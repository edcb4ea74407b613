import type { Cluster } from '../../domain/model/objects.ts';
import { isRecord, sameData } from '../../domain/common/same-data.ts';
import type { Applied } from '../../domain/store/changes.ts';

/** Spec fields that only group others. A change inside them is listed by the inner name, such as `Image`. */
const groupingFields: ReadonlySet<string> = new Set(['TaskTemplate', 'ContainerSpec']);
/** natswarm's record of the image before a ship. It changes with `Image`, and users never see it. */
const hiddenField = 'DeployedImage';
const namesMax = 20;

/** Returns the names of the spec fields that an update changed. Values are left out, because they may be secret. */
export function changedFields({ kind, before, after }: Applied): readonly string[] {
  if (before === undefined || after === undefined) return [];
  const names = [...differingFields(specOf(before), specOf(after))];
  if (kind === 'cluster') names.push(...changedKeys(before, after));
  // Rotating a secret or config creates a new object. On the old one, only `replacedBy` changes, which is reported as changed `Data`.
  const isDependency = kind === 'secret' || kind === 'config';
  if (isDependency && before.replacedBy !== after.replacedBy) names.push('Data');
  return names.slice(0, namesMax);
}

const specOf = (object: object): unknown => ('spec' in object ? object.spec : undefined);

/** Yields the names of the fields in which two specs differ. */
export function* differingFields(before: unknown, after: unknown): Iterable<string> {
  if (before === after || !isRecord(before) || !isRecord(after)) return;
  for (const name of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const [from, to] = [before[name], after[name]];
    if (groupingFields.has(name)) yield* differingFields(from, to);
    else if (name !== hiddenField && !sameData(from, to)) yield name;
  }
}

/** Yields the names of changed cluster settings that are not in its spec: join tokens, unlock key and traffic encryption. */
function* changedKeys(before: Cluster, after: Cluster): Iterable<string> {
  if (!sameData(before.rootCa.tokens, after.rootCa.tokens)) yield 'JoinTokens';
  if (before.unlockKey !== after.unlockKey) yield 'UnlockKey';
  if (before.encryptsTraffic !== after.encryptsTraffic) yield 'TrafficEncrypted';
}
