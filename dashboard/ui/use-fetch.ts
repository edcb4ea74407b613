/** The hook with which views request details from the server while they are open. */

import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { errorText } from '../../domain/common/errors.ts';
import { isLive, server } from './model.ts';
import { repeat } from './repeat.ts';

export interface FetchState<Data> {
  readonly data?: Data;
  readonly error?: string;
}

const MIN_INTERVAL_MS = 1000;
const REFRESH_MS = 10_000;

/**
 * Requests a path and returns the latest response or error. The request is repeated every 10 s, after a failure or a lost connection, and
 * when the revision changes, but at most once a second. The old response stays meanwhile.
 */
export function useFetch<Data>(path: string | undefined, revision = ''): FetchState<Data> {
  const latest = useSignal<FetchState<Data> & { readonly path?: string; readonly at?: number }>({});
  useEffect(() => {
    if (path === undefined || !isLive.value) return undefined;
    const { path: before, at = 0 } = latest.peek();
    const delayMs = before === path ? Math.max(0, at + MIN_INTERVAL_MS - Date.now()) : 0;
    const load = async (scope: AbortSignal): Promise<void> => {
      latest.value = { path, data: await server.get<Data>(path, scope), at: Date.now() };
    };
    const fail = (error: unknown): void => {
      const last = latest.peek().path === path && latest.peek();
      latest.value = { ...last, path, error: errorText(error), at: Date.now() };
    };
    return repeat(load, { everyMs: REFRESH_MS, delayMs, fail });
  }, [path, revision, isLive.value]);
  // ignore the response of an earlier path
  return latest.value.path === path ? latest.value : {};
}
