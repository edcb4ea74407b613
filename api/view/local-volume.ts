import { backupFailureOf, backupJobOf } from '../../domain/volumes/backups/backup.ts';
import type { VolumeCopy, VolumeHome } from '../../domain/model/volume-home.ts';
import type {
  LocalVolume,
  LocalVolumeCopy,
} from '../../domain/interface/operations/local-volume.ts';
import { testOf } from '../../domain/monitoring/problems/recovery-status.ts';
import { verifierOf } from '../../domain/volumes/recovery/verification.ts';
import { compact } from '../../domain/common/compact.ts';
import { homesOf, isHome } from '../../domain/store/homes.ts';
import { hostOfNode, isNodeUp } from '../../domain/store/lookups.ts';
import type { View } from '../../domain/store/view.ts';
import { volumeWarnings } from '../../domain/volumes/discovery/warnings.ts';
import { awaitsSource } from '../../domain/volumes/transfers/erasure.ts';
import { lastBackupOf } from '../../domain/orchestration/volume-placement/backup-terms.ts';
import {
  isOrphanedVolume,
  presentUsers,
} from '../../domain/orchestration/volume-placement/claims.ts';
import { hostOfCopy, servicesOfCopy } from '../../domain/orchestration/volume-placement/copies.ts';
import { pathOfDirectory } from '../../domain/orchestration/volume-placement/directories.ts';
import {
  isOutdatedCopy,
  outdatedProblem,
} from '../../domain/orchestration/volume-placement/marks.ts';
import { goTime } from './meta.ts';

/** Returns the API view of a local volume: its copies on the nodes, and its backups and transfers. `home` is the volume's stored record. */
export function localVolumeView(view: View, home: VolumeHome): LocalVolume {
  const { id, copies, transfer, lastTransfer, verification: { request, last } = {} } = home;
  const verifier = verifierOf(view, home);
  const lastBackupAt = lastBackupOf(home);
  // `homesOf` and `isHome` select the copies that tasks are tied to, as opposed to leftover or incoming ones.
  const outdated = homesOf(home).filter(isOutdatedCopy);
  return compact({
    ID: id,
    Path: pathOfDirectory(id),
    Copies: copies.filter(isShownCopy).map((copy) => copyView(view, home, copy)),
    Orphaned: isOrphanedVolume(view, home),
    BackupJob: backupJobOf(view, id)?.spec.Name,
    LastBackupAt: lastBackupAt === undefined ? undefined : goTime(lastBackupAt),
    BackupError: backupFailureOf(view, id),
    Verification:
      request && compact({ ID: request.id, Node: verifier && hostOfNode(view, verifier) }),
    LastVerification: last && { ID: last.id, ...testOf(last) },
    Transfer: transfer && transferView(view, transfer),
    LastTransfer:
      lastTransfer &&
      compact({ ID: lastTransfer.id, Error: lastTransfer.error, Warning: lastTransfer.warning }),
    Warnings: [
      ...outdated.map((copy) => outdatedProblem(view, id, copy)),
      ...volumeWarnings(view, home),
    ],
  });
}

/**
 * Reports whether a copy is listed. A copy with a `volume` field is a spare: a second Docker volume with incoming or replaced data. A spare
 * with `proof: 'none'` holds nothing of value and is about to be deleted, so it is hidden.
 */
function isShownCopy({ volume, proof }: VolumeCopy): boolean {
  return !volume || proof !== 'none';
}

function copyView(view: View, home: VolumeHome, copy: VolumeCopy): LocalVolumeCopy {
  const isBeingDeleted = copy.isPruned && !awaitsSource(view, home, copy);
  return compact({
    NodeID: copy.nodeId,
    Hostname: hostOfCopy(view, copy),
    Volume: copy.volume,
    Available: isNodeUp(view, copy.nodeId),
    State: isBeingDeleted ? ('deleting' as const) : copy.state,
    Lost: isHome(copy) ? copy.isLost : undefined,
    RealPath: copy.realPath,
    Size: copy.bytes,
    ...usersOf(view, home.id, copy),
    Error: copy.error,
  });
}

function transferView(
  view: View,
  transfer: NonNullable<VolumeHome['transfer']>,
): NonNullable<LocalVolume['Transfer']> {
  return compact({
    ID: transfer.id,
    Kind: transfer.source.kind,
    Step: transfer.step === 'activate' ? ('finish' as const) : transfer.step,
    To: hostOfNode(view, transfer.to),
    CopiedBytes: transfer.copiedBytes ?? 0,
    TotalBytes: transfer.facts?.bytes,
    Waiting: transfer.step === 'stop' ? transfer.waiting?.reason : undefined,
  });
}

function usersOf(
  view: View,
  id: string,
  copy: VolumeCopy,
): Pick<LocalVolumeCopy, 'Users' | 'FormerUsers'> {
  const Users = [...new Set(presentUsers(view, id, copy).map(({ serviceName }) => serviceName))];
  const former = servicesOfCopy(copy).filter((name) => !Users.includes(name));
  return { Users, ...(former.length > 0 && { FormerUsers: [...new Set(former)] }) };
}

/** Returns the local volumes that lists show: those that are not shared and have a copy or a transfer. */
export const listedHomes = (view: View): readonly VolumeHome[] =>
  [...view.list('home')].filter(
    ({ isShared, copies, transfer }) => !isShared && (copies.length > 0 || transfer),
  );
