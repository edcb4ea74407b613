import { Client } from '../../client/client.ts';
import type { DaemonHost } from '../../client/host.ts';
import { listed } from '../../domain/common/words.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { ifNotFound } from '../../lib/http-error.ts';

/** Reports for each manager whether it accepts the swarm's SSH keys. There are no findings without keys, or on a daemon of 0.7. */
export async function keyFindings(host: DaemonHost): Promise<readonly Finding[]> {
  const managers = await new Client(host)
    .call('client.authorize', { dryRun: true })
    .catch(ifNotFound);
  return (managers ?? []).map(({ Hostname, Missing, Error: error }): Finding => {
    const check = { id: 'ssh-keys', of: `SSH keys on ${Hostname}` };
    if (Missing === undefined)
      return { ...check, verdict: 'unknown', said: `could not be checked: ${error}` };
    if (error !== undefined) return { ...check, verdict: 'warning', said: error };
    if (Missing.length === 0) return { ...check, verdict: 'ok', said: 'all are authorized' };
    const said = `it lacks ${listed(Missing.map(({ Name }) => Name))}`;
    return { ...check, verdict: 'warning', said, todo: 'run natswarm client authorize' };
  });
}
