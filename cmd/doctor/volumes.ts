import { Client } from '../../client/client.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { unlessTooOld } from '../../client/ask-daemon.ts';
import type { DaemonHost } from '../../client/host.ts';

const timeoutMs = 10_000;

/** Returns the volumes and backup jobs that have lost their node or service, the data that recovery misses, and the warnings of all volumes. */
export async function volumeFindings(host: DaemonHost): Promise<readonly Finding[]> {
  const { call } = new Client(host, timeoutSignal(timeoutMs));
  const [notices = [], volumes = [], recovery] = await Promise.all([
    call('volume.notices', {}).catch(unlessTooOld),
    call('volume.list', {}).catch(unlessTooOld),
    call('recovery.status', {}).catch(unlessTooOld),
  ]);
  // a swarm without recovery may have other backups
  const gaps =
    recovery?.Enabled && !recovery.Drill
      ? recovery.NotCovered.filter(({ Excluded }) => !Excluded)
      : [];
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
    ...gaps.map(
      ({ Name, Reason, Remedy }): Finding => ({
        id: 'not-backed-up',
        of: Name,
        verdict,
        said: `is not backed up: ${Reason}`,
        ...(Remedy && { todo: Remedy }),
      }),
    ),
    ...volumes.flatMap(({ ID, Path = ID, Warnings }) =>
      Warnings.map(
        (said): Finding => ({ id: 'volume-warning', of: `volume ${Path}`, verdict, said }),
      ),
    ),
  ];
}
