// Waits until the HTTPS proxy serves its domains, and reports their URLs or problems. A domain has a certificate, and is "pending" until
// that is ready. It also has routes, each from a path to a service.
import { userMessage } from '../../client/user-message.ts';
import { anyError, poll, retry } from '../../client/wait.ts';
import { failureReport, type NamedProgress } from '../../compose/submit/failure.ts';
import type { StackApi } from '../../compose/stack-api.ts';
import type { ApiDomain } from '../../domain/model/api-domain.ts';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { httpRoutesOf } from '../../domain/spec/labels/http.ts';
import { listed } from '../../domain/common/words.ts';

type Route = ApiDomain['Routes'][number];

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
  const show = statusPrinter();
  /** The time of the last poll at which no route had failed. */
  let errorFreeAt = start;
  return poll(async () => {
    const domains = await retry(list, {
      limitMs: start + tasksLimitMs - Date.now(),
      isRetryable: anyError,
      onRetry: (error) => show(`Waiting: ${userMessage(error)}`),
    });
    const now = Date.now();
    const routes = domains.flatMap(({ Routes }) => Routes);
    // `Waiting` says what a pending route waits for. `MayPass` marks an error that goes away if the application is only slow to start.
    const isAwaited = ({ Waiting, MayPass }: Route): boolean =>
      now - start < tasksLimitMs && Boolean(Waiting ?? MayPass);
    const hasFailedRoute = routes.some((route) => route.Error && !isAwaited(route));
    if (!hasFailedRoute) errorFreeAt = now;
    const failingForMs = now - errorFreeAt;
    // A lasting error ends the wait, and the caller reports it. Returning undefined polls again.
    if (failingForMs >= waitMs.error) return domains;
    if (failingForMs > 0) return undefined;

    const awaitedRoute = routes.find(isAwaited);
    if (awaitedRoute !== undefined) {
      show(`Waiting: ${awaitedRoute.Waiting ?? awaitedRoute.Error}`);
      return undefined;
    }
    const pending = now - start < waitMs.limit ? domains.filter(({ Pending }) => Pending) : [];
    if (pending.length === 0) return domains;
    show(`Waiting for ${listed(pending.map(({ ID }) => ID))}: ${reasonOf(pending[0])}`);
    return undefined;
  });
}

/** Returns a function that prints a status line, and repeats an unchanged line only after `waitMs.silence`. */
function statusPrinter(): (line: string) => void {
  let lastLine = '';
  let lastShownAt = Date.now();
  return (line) => {
    if (line === lastLine && Date.now() - lastShownAt < waitMs.silence) return;
    process.stderr.write(`${line}\n`);
    lastLine = line;
    lastShownAt = Date.now();
  };
}

/** Returns the domain's error, or else the reason for its status. */
export const reasonOf = (domain: ApiDomain | undefined): string | undefined =>
  domain?.Error ?? domain?.Reason;

/** Returns the domains that route to the stack's services, each with only those routes. */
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
  const unreachable = new Map(domains.flatMap(({ Routes }) => Routes).flatMap(failureOf));
  if (unreachable.size > 0)
    throw new Error(await failureReport(api, 'cannot be reached', [...unreachable]));
  return [...new Set(domains.flatMap(linesOf))];
}

/** Returns a failure of the route's service if the route is still waiting or has an error, and otherwise nothing. */
function failureOf({ Service, Waiting, Error: error }: Route): readonly NamedProgress[] {
  const text = Waiting ?? error;
  return text === undefined ? [] : [[Service, { state: 'failed', text }]];
}

/** Returns a line for each of the domain's routes: its URL, or a warning if it does not work. */
function linesOf(domain: ApiDomain): readonly string[] {
  const { ID, Routes, Error: error, Reason } = domain;
  const lines = Routes.map(({ Service, Path, RedirectTo, Status }) => {
    const isWorking = Status === 'ok' || Status === 'sleeping';
    const mayBeWorking = Status === 'unchecked' && !error;
    if (!isWorking && !mayBeWorking) return `Warning: ${ID}: ${reasonOf(domain)}`;
    const redirect = RedirectTo ? ` redirects to ${RedirectTo}` : '';
    return `${Service}: https://${ID}${encodeURI(Path)}${redirect}`;
  });
  // An unchecked domain gets a warning, because its URL alone would suggest that it responds.
  const isDoubtful = domain.Status === 'unchecked' && Reason !== undefined;
  return isDoubtful ? [...lines, `Warning: ${ID} is unchecked: ${Reason}`] : lines;
}
