import { crowdingOf } from '../../maintenance/member-advice.ts';
import { isUp, membersOf, quorumsUsing, tallyText } from '../../orchestration/replicas/quorum.ts';
import { quorumOf } from '../../spec/labels/quorum.ts';
import type { View } from '../../store/view.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import { type Found, volumeSubject } from './problem.ts';

/** Adds to the problems of a replicated database how many of its members are up, and notes members that share a node. */
export function withMembers(view: View, problems: readonly Found[], now: number): readonly Found[] {
  // The replicas of all services with the same `natswarm.quorum` label are the members of one database.
  const quorums = new Set([...view.list('service')].flatMap(({ spec }) => quorumOf(spec) ?? []));
  let all = problems;
  for (const quorum of quorums) {
    const members = membersOf(view, quorum, now);
    const missing = members.filter((member) => !isUp(member));
    const ids = missing.flatMap(({ service, nodeId }) => [service.id, nodeId]);
    const volumes = (missing.length > 0 ? [...view.list('home')] : [])
      .filter(({ id }) => quorumsUsing(view, [id]).has(quorum))
      .map(({ id }) => volumeSubject(volumeDisplayName(id)));
    // A problem gets the note if it concerns the service or the node of a missing member, or one of the database's volumes.
    const isAffected = (problem: Found): boolean =>
      problem.severity !== 'notice' &&
      [...(problem.ids ?? []), ...(problem.subjects ?? [])].some(
        (one) => ids.includes(one) || volumes.includes(one),
      );
    const note = `In cluster ${quorum}, ${tallyText(members)}.`;
    all = [
      ...all.map((problem) => (isAffected(problem) ? withNote(problem, note) : problem)),
      ...crowdingNotices(view, quorum, now),
    ];
  }
  return all;
}

const withNote = ({ why, alertText, ...rest }: Found, note: string): Found => ({
  ...rest,
  why: `${why} ${note}`,
  ...(alertText !== undefined && { alertText: `${alertText} ${note}` }),
});

function crowdingNotices(view: View, quorum: string, now: number): readonly Found[] {
  const crowding = crowdingOf(view, quorum, now);
  if (crowding === undefined) return [];
  const { name, what, remedy: why } = crowding;
  return [{ kind: 'volume-warning', name, what, why }];
}
