import { peakReplicasOf } from '../../model/mode.ts';
import type { Mount } from '../../model/spec.ts';
import { isDatabasePath } from '../../spec/data-paths.ts';
import { isMemberSpec } from '../../spec/labels/quorum.ts';
import { isTemplate } from '../../spec/template/template.ts';
import { anonymousPathOf } from '../../spec/labels/volume.ts';
import type { Draft } from '../../store/changes.ts';
import { homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { blankOf } from './blank.ts';
import { anonymousHomesOf, firstSlotOf, isDatabaseMount, waitsForData } from './claims.ts';
import { isPerSlot } from './interchangeable.ts';
import { mountsOf } from './mounts.ts';

/**
 * Returns the path of the service's database if that has only ever had one replica. Scaling it up is dangerous: a second replica would
 * start empty behind the same service name, or write to the same files.
 * Returns undefined if the service has no such database.
 *
 * A `home` is the swarm's record of a local volume. `homesOf` returns the volume's copies to which tasks are tied, one per node, and
 * `copy.users` lists the replicas that are tied to a copy, as `SERVICE.SLOT`, such as `shop_db.1`.
 * @param service The service with the spec that it is about to get.
 */
export function singleDatabasePathOf(view: View, service: Draft<'service'>): string | undefined {
  const { Name, Mode } = service.spec;
  const peak = peakReplicasOf(view.service(service.id));
  // Only a replicated service can be scaled. `peak` is the most replicas that the stored service has had, or 0 for a new service.
  // A service that has already had several replicas needs no protection from a second replica.
  if (Mode.Replicated === undefined || peak > 1) return undefined;
  // A replicated database is meant to have several replicas, and a service that may start without its data is not protected.
  if (isMemberSpec(service.spec) || !waitsForData(view, service)) return undefined;
  const first = firstSlotOf(service);
  const mounts = mountsOf(service).filter(isDatabaseMount);
  // A volume's record outlasts the service, so it also knows the replicas of a stack that was removed.
  const hasHadOneReplica = ({ Source = '' }: Mount): boolean => {
    const users = homesOf(view.get('home', Source)).flatMap((copy) => copy.users);
    const own = users.filter((user) => user.replace(/\.\d+$/, '') === Name);
    // `own` has an entry for each of this service's replicas that the record lists. If the record lists none, the service's peak decides.
    return own.length === 0 ? peak === 1 : own.length === 1;
  };
  const sharedMount = mounts
    .filter(({ Source = '' }) => !isTemplate(Source))
    .find(hasHadOneReplica);
  if (sharedMount) return sharedMount.Target;
  // An image often has a further `VOLUME` around the one that the user has mounted for each slot.
  if (mounts.some(({ Source = '' }) => isPerSlot(Source, first))) return undefined;
  // Otherwise the database may be in an anonymous volume. If slot 2 has such volumes too, there has been a second replica.
  if (anonymousHomesOf(view, { ...first, slot: 2 }).length > 0) return undefined;
  // `blankOf` is set for a volume that has stayed without files, as when a database's image only runs a client. That is no database.
  return anonymousHomesOf(view, first)
    .filter((home) => !blankOf(home))
    .map(({ id }) => anonymousPathOf(id))
    .find(isDatabasePath);
}
