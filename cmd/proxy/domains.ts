import { setTimeout as wait } from 'node:timers/promises';
import type { ApiDomain } from '../../domain/model/proxy.ts';
import { listed } from '../../domain/troubles/trouble.ts';

export const domainsPath = '/natswarm/proxy/domains';
const waitMs = { limit: 90_000, every: 500 } as const;

/** Waits until each domain has a certificate or an error. Those without either after the time limit get an error that says so. */
export async function settledDomains(
  list: () => Promise<readonly ApiDomain[]>,
): Promise<readonly ApiDomain[]> {
  const end = Date.now() + waitMs.limit;
  for (let isFirst = true; ; isFirst = false) {
    const domains = await list();
    const pending = domains.filter(({ Pending }) => Pending);
    if (pending.length === 0 || Date.now() > end)
      return domains.map((one) =>
        one.Pending
          ? { ...one, Error: 'the certificate has not arrived yet; see "natswarm proxy ls"' }
          : one,
      );
    if (isFirst)
      process.stderr.write(
        `Waiting for the certificate of ${listed(pending.map(({ ID }) => ID))}\n`,
      );
    await wait(waitMs.every);
  }
}
