import { usageEveryMs } from '../../dashboard/model/usage-words.ts';
import type { DaemonApi } from '../../dashboard/server/ports.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { UsageOverview } from '../../domain/monitoring/usage/overview.ts';
import { pause, systemClock } from '../../lib/clock.ts';

/** The manager's response, or why there is none. */
export type UsageResult =
  | { readonly overview: UsageOverview; readonly error?: undefined }
  | { readonly overview?: undefined; readonly error: string };

/** Fetches the resource usage from the manager. A failure is returned as `error`, so it never rejects. */
export const readUsage = (daemon: Pick<DaemonApi, 'get'>): Promise<UsageResult> =>
  daemon.get<UsageOverview>('/natswarm/usage').then(
    (overview) => ({ overview }),
    (error: unknown) => ({ error: errorText(error) }),
  );

/** Reads the usage repeatedly, until the scope ends. */
export async function followUsage(
  daemon: Pick<DaemonApi, 'get'>,
  onUsage: (usage: UsageResult) => void,
  scope: AbortSignal,
): Promise<void> {
  for (; !scope.aborted; await pause(systemClock, usageEveryMs, scope)) {
    const usage = await readUsage(daemon);
    if (!scope.aborted) onUsage(usage);
  }
}
