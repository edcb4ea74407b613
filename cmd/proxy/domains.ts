import { userMessage } from '../../client/user-message.ts';
import { anyError, poll, retry } from '../../client/wait.ts';
import { failureReport, type NamedProgress } from '../../compose/submit/failure.ts';
import type { StackApi } from '../../compose/stack-api.ts';
import type { ApiDomain } from '../../domain/model/api-domain.ts';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { httpRoutesOf } from '../../domain/spec/labels/http.ts';
import { listed } from '../../domain/common/words.ts';

/**
 * Wait times, ms. `limit` is the longest wait for pending domains. `error` is how long a route's error must last before it counts, because
 * the route's check may be about to be repeated. `silence` is the time after which an unchanged status line is printed again.
 */
const waitMs = { limit: 90_000, error: 5_000, silence: 30_000 } as const;

/**
 * Polls the proxy's domains, prints what they wait for, and resolves with the last list. Each poll applies these rules in order:
 * - If some route has had an error for `waitMs.error`, the wait ends. While the error is more recent, polling continues.
 * - A route that waits for a task, or whose error may pass, keeps the wait going until `tasksLimitMs` after the start.
 * - A pending domain keeps the wait going until `waitMs.limit` after the start.
 * - Otherwise the wait ends. The result may still have errors or pending domains, which the caller reports.
 * @param tasksLimitMs The time limit for routes that wait for a task.
 */
export function settledDomains(
  list: () => Promise<readonly ApiDomain[]>,
  tasksLimitMs: number = waitMs.limit,
): Promise<readonly ApiDomain[]> {
  const start = Date.now();
  let [lastLine, lastShownAt, errorFreeAt] = ['', start, start];
  const show = (line: string): void => {
    if (line === lastLine && Date.now() - lastShownAt < waitMs.silence) return;
    process.stderr.write(`${line}\n`);
    [lastLine, lastShownAt] = [line, Date.now()];
  };
  return poll(async () => {
    const domains = await retry(list, {
      limitMs: start + tasksLimitMs - Date.now(),
      isRetryable: anyError,
      onRetry: (error) => show(`Waiting: ${userMessage(error)}`),
    });
    const now = Date.now();
    const routes = domains.flatMap(({ Routes }) => Routes);
    // `Waiting` says what a pending route waits for. `MayPass` marks an error that goes away if the application is only slow to start.
    const isAwaited = ({ Waiting, MayPass }: (typeof routes)[number]): boolean =>
      now - start < tasksLimitMs && Boolean(Waiting ?? MayPass);
    const waiting = routes.find(isAwaited);
    const pending = now - start < waitMs.limit ? domains.filter(({ Pending }) => Pending) : [];
    if (!routes.some((route) => route.Error && !isAwaited(route))) errorFreeAt = now;
    // A lasting error ends the wait, and the caller reports it. Returning undefined polls again.
    if (now - errorFreeAt >= waitMs.error) return domains;
    const hasError = errorFreeAt < now;
    if (hasError) return undefined;
    if (waiting === undefined && pending.length === 0) return domains;
    const line = waiting
      ? `Waiting: ${waiting.Waiting ?? waiting.Error}`
      : `Waiting for ${listed(pending.map(({ ID }) => ID))}: ${reasonOf(pending[0])}`;
    show(line);
    return undefined;
  });
}

/** Returns the domain's error, or else the reason for its status. */
export const reasonOf = (domain: ApiDomain | undefined): string | undefined =>
  domain?.Error ?? domain?.Reason;

async function domainsOfStack(api: StackApi): Promise<readonly ApiDomain[]> {
  const services = await api.list<ApiService>('services');
  const names = services.flatMap(({ Spec }) => (httpRoutesOf(Spec.Labels) ? Spec.Name : []));
  if (names.length === 0) return [];
  return (await api.call('proxy.list', {})).flatMap((domain) => {
    const Routes = domain.Routes.filter(({ Service }) => names.includes(Service));
    return Routes.length === 0 ? [] : { ...domain, Routes };
  });
}

/** Returns lines with the URLs of a stack's services, or with the reasons why they do not work yet. */
export const siteLines = async (api: StackApi): Promise<readonly string[]> => [
  ...new Set((await domainsOfStack(api)).flatMap(linesOf)),
];

/** Waits for a stack's domains to settle, and returns lines with their URLs or problems. Rejects if a route reaches no task. */
export async function siteReport(api: StackApi, limitMs: number): Promise<readonly string[]> {
  const domains = await settledDomains(() => domainsOfStack(api), limitMs);
  // The services with a route that has failed or is still waiting.
  const unreachable = new Map(
    domains.flatMap(({ Routes }) =>
      Routes.flatMap(({ Service, Error: error, Waiting: text = error }): NamedProgress[] =>
        text === undefined ? [] : [[Service, { state: 'failed', text }]],
      ),
    ),
  );
  if (unreachable.size > 0)
    throw new Error(await failureReport(api, 'cannot be reached', [...unreachable]));
  return [...new Set(domains.flatMap(linesOf))];
}

function linesOf(domain: ApiDomain): readonly string[] {
  const { ID, Routes, Error: error, Reason } = domain;
  const lines = Routes.map(({ Service, Path, RedirectTo, Status }) =>
    ['ok', 'sleeping'].includes(Status) || (Status === 'unchecked' && !error)
      ? `${Service}: https://${ID}${encodeURI(Path)}${RedirectTo ? ` redirects to ${RedirectTo}` : ''}`
      : `Warning: ${ID}: ${reasonOf(domain)}`,
  );
  // An unchecked domain gets a warning, because its URL alone would suggest that it responds.
  const isDoubtful = domain.Status === 'unchecked' && Reason !== undefined;
  return isDoubtful ? [...lines, `Warning: ${ID} is unchecked: ${Reason}`] : lines;
}
