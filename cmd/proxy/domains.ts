import { userMessage } from '../../client/user-message.ts';
import { anyError, poll, retry } from '../../client/wait.ts';
import { failureReport, type NamedProgress } from '../../compose/submit/failure.ts';
import type { StackApi } from '../../compose/stack-api.ts';
import type { ApiDomain } from '../../domain/model/api-domain.ts';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { httpRoutesOf } from '../../domain/spec/labels/http.ts';
import { listed } from '../../domain/common/words.ts';

/**
 * Wait times, ms. `limit` bounds the wait for pending domains. A route's error counts only after it has lasted for `error`, because its
 * check may be about to be repeated. An unchanged status line is printed again after `silence`.
 */
const waitMs = { limit: 90_000, error: 5_000, silence: 30_000 } as const;

/**
 * Waits until no domain is pending, and shows what they wait for.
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
