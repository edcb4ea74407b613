import { type ApiService, type ApiTask, filtered } from '../../domain/model/docker-api.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { askJson } from '../../client/ask-daemon.ts';
import type { DaemonHost } from '../../client/host.ts';
import { exitedServices, mayHaveExited } from '../../domain/stacks/progress.ts';

const timeoutMs = 10_000;
/** Their IDs must fit in one URL. */
const servicesPerRequest = 100;

/** Returns the services whose tasks have exited and will not restart. */
export async function exitedFindings(host: DaemonHost): Promise<readonly Finding[]> {
  const list = <T>(path: string): Promise<readonly T[]> =>
    askJson(host, { method: 'GET', path, signal: timeoutSignal(timeoutMs) });
  const services = (await list<ApiService>('/services?status=true')).filter(mayHaveExited);
  const findings: Finding[] = [];
  for (let start = 0; start < services.length; start += servicesPerRequest) {
    const batch = services.slice(start, start + servicesPerRequest);
    const tasks = await list<ApiTask>(filtered('/tasks', { service: batch.map(({ ID }) => ID) }));
    for (const { name, what, remedy } of exitedServices(batch, tasks))
      findings.push({
        id: 'service-exited',
        of: name,
        verdict: 'warning',
        said: what,
        todo: remedy,
      });
  }
  return findings;
}
