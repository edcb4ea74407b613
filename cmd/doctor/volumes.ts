import type { ApiNotice } from '../../api/routes/notice.ts';
import type { LocalVolume } from '../../domain/model/api-volume.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { HttpError } from '../../lib/http-error.ts';
import { askJson } from '../../client/ask-daemon.ts';
import type { DaemonHost } from '../../client/host.ts';
import type { Finding } from './finding.ts';

const timeoutMs = 10_000;

/** Returns the volumes and backup jobs that have lost their node or service, and the warnings of all volumes. */
export async function volumeFindings(host: DaemonHost): Promise<readonly Finding[]> {
  const [notices, volumes] = await Promise.all([
    listOf<ApiNotice>(host, '/natswarm/notices'),
    listOf<LocalVolume>(host, '/natswarm/volumes'),
  ]);
  const verdict = 'warning';
  return [
    ...notices.map(
      ({ Name, Message, Remedy }): Finding => ({
        id: 'volume-notice',
        of: Name,
        verdict,
        said: Message,
        todo: Remedy,
      }),
    ),
    ...volumes.flatMap(({ ID, Warnings }) =>
      Warnings.map(
        (said): Finding => ({ id: 'volume-warning', of: `volume ${ID}`, verdict, said }),
      ),
    ),
  ];
}

/** Empty if the daemon is too old for the route, or the swarm does not track volumes yet. */
const listOf = <T>(host: DaemonHost, path: string): Promise<readonly T[]> =>
  askJson<readonly T[]>(host, { method: 'GET', path, signal: timeoutSignal(timeoutMs) }).catch(
    (error: unknown) => {
      if (error instanceof HttpError && [400, 404].includes(error.status)) return [];
      throw error;
    },
  );
