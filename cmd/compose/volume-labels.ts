import { nextRun } from '../../actors/manager/leader/next-run.ts';
import { Client } from '../../client/client.ts';
import type { DaemonHost } from '../../client/host.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { readVolumeLabels } from '../../domain/volumes/recovery/volume-labels.ts';

/**
 * Checks the backup labels of a project's volumes before any part of the stack is deployed. While recovery is enabled, the daemon rejects
 * a label problem that it does not already warn about, so this throws for such a problem. Otherwise it returns the problems as warnings.
 */
export async function checkVolumeLabels(
  host: DaemonHost,
  volumes: Readonly<Record<string, { readonly labels?: Labels } | null>>,
): Promise<readonly string[]> {
  const found = Object.entries(volumes).flatMap(([name, volume]) =>
    readVolumeLabels(volume?.labels ?? {}, Date.now(), nextRun).problems.map((problem) => ({
      problem,
      text: `volume ${name}: ${problem}`,
    })),
  );
  if (found.length === 0) return [];
  const status = await new Client(host).call('recovery.status', {}).catch(() => undefined);
  const isAlreadyReported = (problem: string): boolean =>
    status?.Warnings.some((warning) => warning.endsWith(problem)) ?? false;
  const firstNew = found.find(({ problem }) => !isAlreadyReported(problem));
  if (status?.Enabled && firstNew) throw new Error(firstNew.text);
  return found.map(({ text }) => text);
}
