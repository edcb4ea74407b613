/** Details that are requested when a view is opened. */

import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { errorText } from '../../domain/errors.ts';
import { server } from './model.ts';

export interface Asked<Answer> {
  readonly answer?: Answer;
  readonly error?: string;
}

const PAUSE_MS = 1000;

/** Repeats the request when the revision changes, at most once a second; the old response stays meanwhile. */
export function useAnswer<Answer>(path: string | undefined, revision = ''): Asked<Answer> {
  const asked = useSignal<Asked<Answer> & { readonly path?: string; readonly at?: number }>({});
  useEffect(() => {
    if (path === undefined) return undefined;
    const scope = new AbortController();
    const { path: before, at = 0 } = asked.peek();
    const wait = before === path ? Math.max(0, at + PAUSE_MS - Date.now()) : 0;
    const timer = setTimeout(() => {
      server
        .get<Answer>(path, scope.signal)
        .then((answer) => {
          asked.value = { path, answer, at: Date.now() };
        })
        .catch((error: unknown) => {
          if (scope.signal.aborted) return;
          const last = before === path && asked.peek();
          asked.value = { ...last, path, error: errorText(error), at: Date.now() };
        });
    }, wait);
    return () => {
      clearTimeout(timer);
      scope.abort();
    };
  }, [path, revision]);
  // ignore the response of an earlier path
  return asked.value.path === path ? asked.value : {};
}
