import { latestTime, type DataSummary } from '../../model/volume-home.ts';

/** The flags with which `du` prints a directory's size and the latest modification time of anything in it. */
export const summaryFlags = ['-sHB1', '--time', '--time-style=+%s'] as const;

/** Parses the output of `du` with `summaryFlags`. A file can have any time, so one that is out of range counts as unknown. */
export function parseSummary(output: string): DataSummary {
  const [size = '', seconds = ''] = output.split('\t');
  const modifiedAt = Number.parseInt(seconds, 10) * 1_000;
  const isInRange = modifiedAt >= 0 && modifiedAt <= latestTime;
  return { bytes: Number.parseInt(size, 10) || 0, ...(isInRange && { modifiedAt }) };
}
