// Combines scopes, which are `AbortSignal`s. `AbortSignal.any` would leak here: its sources keep each combined signal that has a listener
// until they abort, and a daemon's scopes last for months.

/** The abort callbacks of each scope's inner scopes. A scope needs only one listener, however many lie inside it. */
const innerScopes = new WeakMap<AbortSignal, Set<() => void>>();

function innerOf(scope: AbortSignal): Set<() => void> {
  const known = innerScopes.get(scope);
  if (known !== undefined) return known;
  const inner = new Set<() => void>();
  innerScopes.set(scope, inner);
  const abortAll = (): void => {
    for (const abort of inner) abort();
  };
  scope.addEventListener('abort', abortAll, { once: true });
  return inner;
}

/** Returns a scope that aborts with the first of `scopes`, and a function that detaches it from them. */
function link(scopes: readonly AbortSignal[]): readonly [scope: AbortSignal, unlink: () => void] {
  const firstAborted = (): AbortSignal | undefined => scopes.find((scope) => scope.aborted);
  const ended = firstAborted();
  if (ended !== undefined) return [ended, () => undefined];
  const combined = new AbortController();
  const sets = scopes.map(innerOf);
  const unlink = (): void => {
    for (const set of sets) set.delete(abort);
  };
  const abort = (): void => {
    unlink();
    combined.abort(firstAborted()?.reason);
  };
  for (const set of sets) set.add(abort);
  return [combined.signal, unlink];
}

/** Returns a scope that aborts with the first of these, and with its reason. They reference it until then, so one must abort soon. */
export const firstToEnd = (scopes: readonly AbortSignal[]): AbortSignal => link(scopes)[0];

/** Runs the work in a separate scope, which ends with the first of these. They keep it only while the work runs. */
export async function inScope<T>(
  scopes: readonly AbortSignal[],
  work: (scope: AbortSignal) => Promise<T>,
): Promise<T> {
  const [scope, unlink] = link(scopes);
  try {
    return await work(scope);
  } finally {
    unlink();
  }
}

/** Runs the work in a separate scope, which ends with this one or with the work. */
export async function untilDone<T>(
  scope: AbortSignal,
  work: (scope: AbortSignal) => Promise<T>,
): Promise<T> {
  const done = new AbortController();
  try {
    return await work(firstToEnd([scope, done.signal]));
  } finally {
    done.abort();
  }
}
