import { unlessTooOld } from '../../client/ask-daemon.ts';
import { Client } from '../../client/client.ts';
import type { DaemonHost } from '../../client/host.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { timeoutSignal } from '../../lib/clock.ts';

const timeoutMs = 10_000;

/** Returns how the proxy lags behind this release. The problems of its sites are among the swarm's findings. */
export async function proxyFindings(host: DaemonHost): Promise<readonly Finding[]> {
  const { call } = new Client(host, timeoutSignal(timeoutMs));
  const { Outdated = [] } = (await call('proxy.get', {}).catch(unlessTooOld)) ?? {};
  return Outdated.map(({ Message: said, Remedy: todo }) => ({
    id: 'proxy-outdated',
    of: 'natswarm-proxy',
    verdict: 'warning',
    said,
    todo,
  }));
}
