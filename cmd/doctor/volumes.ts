import { timeoutSignal } from '../../lib/clock.ts';
import { operationsOf, unlessTooOld } from '../../client/ask-daemon.ts';
import type { DaemonHost } from '../../client/host.ts';
import type { Finding } from './finding.ts';

const timeoutMs = 10_000;

/** Returns the volumes and backup jobs that have lost their node or service, and the warnings of all volumes. */
export async function volumeFindings(host: DaemonHost): Promise<readonly Finding[]> {
  const call = operationsOf(host, timeoutSignal(timeoutMs));
  const [notices = [], volumes = []] = await Promise.all([
    call('volume.notices', {}).catch(unlessTooOld),
    call('volume.list', {}).catch(unlessTooOld),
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
