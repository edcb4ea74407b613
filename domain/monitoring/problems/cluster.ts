import { freeSpaceLevelOf } from '../../common/disk-space.ts';
import { majorityOf } from '../../common/majority.ts';
import { isVoter, placedManagers } from '../../managers/membership/form.ts';
import type { View } from '../../store/view.ts';
import { counted } from '../../common/words.ts';
import type { CertificateTimes, KnownState, Found } from './problem.ts';
import { ownReplicaProblems } from './replicas.ts';

const swarmName = 'The swarm';
/** Reports whether the problem concerns the whole swarm, so that every manager sees it alike. */
export const isOfSwarm = ({ name }: Found): boolean => name === swarmName;

/** Finds the problems of the cluster itself, and of this manager. */
export function clusterProblems(
  { view, isLocked = false, leaderLostAt: since, disk, certificates, writeError }: KnownState,
  now: number,
): readonly Found[] {
  const problems: Found[] = ownReplicaProblems(view, writeError);
  if (isLocked)
    problems.push({
      kind: 'manager-locked',
      name: 'This manager',
      what: 'is locked',
      why: 'Its state is encrypted. Unlock it with docker swarm unlock. Containers keep running.',
    });
  else if (since !== undefined)
    problems.push({
      kind: 'no-leader',
      name: swarmName,
      what: 'has no leader',
      since,
      why: `${neededManagers(view)} Containers keep running, but nothing can be changed or replaced.`,
    });
  // The argument 'enough' is the previous level. None is remembered here, so the plain limits apply.
  if (disk !== undefined && freeSpaceLevelOf(disk, 'enough') !== 'enough')
    problems.push({
      kind: 'disk-low',
      name: 'This manager',
      what: 'is low on disk space',
      next: 'natswarm doctor',
      why: `${Math.round(disk.free / 2 ** 20)} MiB available for the state directory. Free up disk space, or the swarm will reject new services.`,
    });
  return certificates === undefined
    ? problems
    : [...problems, ...certificateProblems(certificates, now)];
}

/** How long before its end the root certificate should be replaced, ms: each node needs a new certificate then. */
const rootNoticeMs = 90 * 86_400_000;

function certificateProblems(
  { endsAt, renewBy, rootEndsAt }: CertificateTimes,
  now: number,
): readonly Found[] {
  const problems: Found[] = [];
  if (now >= renewBy)
    problems.push({
      kind: 'certificate-ending',
      name: 'This manager',
      what: `has a certificate that ${endText(endsAt, now)}`,
      since: renewBy,
      why: 'Renewal is failing. Run natswarm doctor on this node: the other managers must be reachable.',
    });
  if (rootEndsAt - now < rootNoticeMs)
    problems.push({
      kind: 'certificate-ending',
      name: swarmName,
      what: `has a root certificate that ${endText(rootEndsAt, now)}`,
      since: rootEndsAt - rootNoticeMs,
      why: 'Rotate it with docker swarm ca --rotate. Nodes renew their certificates automatically, and containers keep running.',
    });
  return problems;
}

/** Describes a certificate's expiry, such as `expires in 3 days`. */
export function endText(endsAt: number, now: number): string {
  const hours = Math.floor((endsAt - now) / 3_600_000);
  if (endsAt <= now) return 'has expired';
  if (hours < 1) return 'expires within an hour';
  return `expires in ${hours < 48 ? counted(hours, 'hour') : counted(Math.floor(hours / 24), 'day')}`;
}

function neededManagers(view: View | undefined): string {
  const voters = view === undefined ? 0 : placedManagers(view).filter(isVoter).length;
  return voters <= 1
    ? 'Its manager cannot write the state log. Run natswarm doctor for details.'
    : `${majorityOf(voters)} of ${voters} managers must be up, reach each other, and have disks that are writable and fast enough. Run natswarm doctor on each manager to find the cause.`;
}
