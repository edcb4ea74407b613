/** The hook with which views request details from the server while they are open. */

import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { errorText } from '../../domain/common/errors.ts';
import { isLive, server } from './model.ts';
import { repeat } from './repeat.ts';

export interface Asked<Answer> {
  readonly answer?: Answer;
  readonly error?: string;
}

const PAUSE_MS = 1000;
const REFRESH_MS = 10_000;

/**
 * Requests a path and returns the latest response or error. The request is repeated every 10 s, after a failure or a lost connection, and
 * when the revision changes, but at most once a second. The old response stays meanwhile.
 */
export function useAnswer<Answer>(path: string | undefined, revision = ''): Asked<Answer> {
  const asked = useSignal<Asked<Answer> & { readonly path?: string; readonly at?: number }>({});
  useEffect(() => {
    if (path === undefined || !isLive.value) return undefined;
    const { path: before, at = 0 } = asked.peek();
    const delayMs = before === path ? Math.max(0, at + PAUSE_MS - Date.now()) : 0;
    const load = async (scope: AbortSignal): Promise<void> => {
      asked.value = { path, answer: await server.get<Answer>(path, scope), at: Date.now() };
    };
    const fail = (error: unknown): void => {
      const last = asked.peek().path === path && asked.peek();
      asked.value = { ...last, path, error: errorText(error), at: Date.now() };
    };
    return repeat(load, { everyMs: REFRESH_MS, delayMs, fail });
  }, [path, revision, isLive.value]);
  // ignore the response of an earlier path
  return asked.value.path === path ? asked.value : {};
}
