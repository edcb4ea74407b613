import type { Labels, Mount } from '../../model/spec.ts';
import { compact } from '../../common/compact.ts';

/** The labels with which a volume's mount changes the defaults of recovery. */
export const volumeBackupLabels = {
  method: 'natswarm.backup',
  command: 'natswarm.backup.command',
  service: 'natswarm.backup.service',
  schedule: 'natswarm.backup.schedule',
  keep: 'natswarm.backup.keep',
  maxDowntime: 'natswarm.backup.max-downtime',
  check: 'natswarm.backup.check',
  checkTimeout: 'natswarm.backup.check.timeout',
  verifySchedule: 'natswarm.backup.verify.schedule',
  verifyConstraint: 'natswarm.backup.verify.constraint',
} as const;

export const isOwnLabel = (name: string): boolean => /^natswarm\./i.test(name);

export const labelsOfMount = ({ VolumeOptions }: Mount): Labels => VolumeOptions?.Labels ?? {};

export const hasBackupLabels = (mount: Mount): boolean =>
  Object.keys(labelsOfMount(mount)).some(isOwnLabel);

export function withoutBackupLabels(mount: Mount): Mount {
  if (mount?.VolumeOptions === undefined) return mount;
  const others = Object.entries(labelsOfMount(mount)).filter(([name]) => !isOwnLabel(name));
  const Labels = others.length > 0 ? Object.fromEntries(others) : undefined;
  const options = compact({ ...mount.VolumeOptions, Labels });
  return compact({
    ...mount,
    VolumeOptions: Object.keys(options).length > 0 ? options : undefined,
  });
}
