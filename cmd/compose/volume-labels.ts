import { nextRun } from '../../actors/manager/leader/next-run.ts';
import { Client } from '../../client/client.ts';
import type { DaemonHost } from '../../client/host.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { readVolumeLabels } from '../../domain/volumes/recovery/volume-labels.ts';

/** Throws for volume labels that the daemon would reject, before any part of the stack is deployed. Returns other problems as warnings. */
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
  const added = found.find(({ problem }) => !status?.Warnings.some((one) => one.endsWith(problem)));
  if (status?.Enabled && added) throw new Error(added.text);
  return found.map(({ text }) => text);
}
