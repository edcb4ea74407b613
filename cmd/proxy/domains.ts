import { setTimeout as wait } from 'node:timers/promises';
import type { ApiService } from '../../domain/model/docker-api.ts';
import type { ApiDomain } from '../../domain/model/proxy.ts';
import { httpSettingsOf } from '../../domain/spec/http-labels.ts';
import { listed } from '../../domain/troubles/trouble.ts';
import type { StackApi } from '../../compose/stack-api.ts';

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

/** The URLs of a stack's services, or why they do not work yet. */
export async function siteReport(api: StackApi): Promise<readonly string[]> {
  const services = await api.list<ApiService>('services');
  const names = services.flatMap(({ Spec }) =>
    httpSettingsOf(Spec.Labels ?? {}) ? Spec.Name : [],
  );
  if (names.length === 0) return [];
  const ownRoutes = ({ Routes }: ApiDomain) =>
    Routes.filter(({ Service }) => names.includes(Service));
  const domains = await settledDomains(async () =>
    (await api.call('proxy.list', {})).filter((one) => ownRoutes(one).length > 0),
  );
  return domains.flatMap((one) =>
    one.Error
      ? `Warning: ${one.ID}: ${one.Error}`
      : ownRoutes(one).map(({ Service, Path }) => `${Service}: https://${one.ID}${Path}`),
  );
}
