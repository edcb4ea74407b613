/**
 * Checks of replicated databases for node reboots, retirements and moves.
 * A member is a replica of a service with the label `natswarm.quorum`, and may stop only while all other members are up.
 */
import type { ApiServiceStatus } from '../model/api-service.ts';
import type { Service } from '../model/objects.ts';
import {
  absenceText,
  isUp,
  membersOf,
  quorumsOn,
  stopObstacle,
} from '../orchestration/replicas/quorum.ts';
import { quorumOf } from '../spec/labels/quorum.ts';
import { hostOfNode, isNodeUp } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { refillNote } from '../volumes/discovery/consequences.ts';
import { listed } from '../common/words.ts';
import { crowdingOf } from './member-advice.ts';

/**
 * Explains why the members on this node may not stop now, or returns undefined if they may.
 * @param isLastCheck The stop would follow at once, so the status reports that are due from other members must have arrived.
 */
export const obstacleOn = (
  view: View,
  nodeId: string,
  now: number,
  isLastCheck = false,
): string | undefined =>
  stopObstacle(
    view,
    quorumsOn(view, nodeId),
    (member) => member.nodeId === nodeId,
    now,
    isLastCheck,
  );

/** Warns of members that would stop together with a live node, or advises on the volumes of a dead one. */
export function warningsOn(view: View, nodeId: string, now: number): readonly string[] {
  if (!isNodeUp(view, nodeId)) return [refillNote(view, nodeId) ?? []].flat();
  return [...quorumsOn(view, nodeId)].flatMap((quorum) => {
    const members = membersOf(view, quorum, now);
    const here = members.filter((member) => member.nodeId === nodeId).map(({ name }) => name);
    return here.length > 1
      ? `${listed(here)} share node ${hostOfNode(view, nodeId)}, so ${here.length} of ${members.length} members stop with it.`
      : [];
  });
}

/** Returns how many members of the service's database are up, for the API. Returns undefined if the service is not part of one. */
export function quorumStatusOf(
  view: View,
  { id, spec }: Service,
  now: number,
): ApiServiceStatus['Quorum'] {
  const quorum = quorumOf(spec);
  if (quorum === undefined) return undefined;
  const members = membersOf(view, quorum, now);
  const Missing = absenceText(members.filter(({ service }) => service.id === id));
  const crowding = crowdingOf(view, quorum, now);
  return {
    Members: members.length,
    Up: members.filter(isUp).length,
    ...(Missing && { Missing }),
    ...(crowding && { Warning: `${crowding.name} ${crowding.what}. ${crowding.remedy}` }),
  };
}
