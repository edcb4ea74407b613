import { hasReason } from '../domain/common/fault-reasons.ts';
import type { Call, RequestOf, ResponseOf } from '../domain/interface/operations/mod.ts';
import { attendanceMs } from '../domain/releases/history.ts';
import { poll } from './requester.ts';

/** Submits and follows releases. A release is one deploy or rollback of a stack, and those of a stack run one at a time. */

export type ReleaseView = ResponseOf<'release.get'>;
export type StackHistory = ResponseOf<'release.list'>[number];
export type ReleaseCall =
  Call<`release.${'list' | 'get' | 'diff' | 'submit' | 'wait' | 'attend' | 'rollback'}`>;

const everyMs = 200;

export const hasEnded = ({ Outcome }: ReleaseView): boolean =>
  Outcome !== 'running' && Outcome !== 'rolling-back';

export const historyIn = async (
  call: ReleaseCall,
  stack: string,
): Promise<StackHistory | undefined> => (await call('release.list', { stack }))[0];

/** The operations that wait for their turn. A key's rollback waits only for an administrator's release. */
type QueuedOperation = 'release.submit' | `stack.${'ship' | 'restart' | 'rollback'}`;

/** Submits a release. While the stack is busy with others, it waits in the stack's queue, and reports its place to `onWait`. */
export async function submitInTurn<Name extends QueuedOperation>(
  call: Call<NoInfer<Name> | 'release.wait'>,
  name: Name,
  request: RequestOf<Name> & { readonly id: string; readonly key?: string | undefined },
  onWait: (place: ResponseOf<'release.wait'>) => void,
  signal?: AbortSignal,
): Promise<ResponseOf<Name>> {
  const { id, key = crypto.randomUUID() } = request;
  const turn = { id, key, ...(name !== 'release.submit' && { isShip: true }) };
  for (;;) {
    try {
      return await call(name, { ...request, key });
    } catch (error) {
      signal?.throwIfAborted();
      if (!hasReason(error, 'stack-busy')) throw error;
    }
    for await (const place of poll(() => call('release.wait', turn), 5 * everyMs, signal)) {
      // It is this caller's turn when nobody is ahead in the queue and no release of the stack is unfinished.
      if (place.Ahead === 0 && place.Release === undefined) break;
      onWait(place);
    }
  }
}

/**
 * Yields the caller's own release repeatedly, and for the last time when it has ended. Meanwhile it sends the heartbeat `release.attend`.
 * Without that, the release counts as detached, and holds up the stack's next deploy only for a limited time.
 */
export async function* followRelease(
  call: ReleaseCall,
  id: string,
  signal?: AbortSignal,
): AsyncGenerator<ReleaseView, void> {
  let dueAt = 0;
  const read = async (): Promise<ReleaseView> => {
    const isDue = performance.now() >= dueAt;
    if (isDue) dueAt = performance.now() + attendanceMs.noted;
    // a failure costs at most the turn, so it must not end the wait
    const attended = isDue ? call('release.attend', { id }).catch(() => undefined) : undefined;
    const [release] = await Promise.all([call('release.get', { id }), attended]);
    return release;
  };
  for await (const release of poll(read, everyMs, signal)) {
    yield release;
    if (hasEnded(release)) return;
  }
}

/** Follows a release like `followRelease`, but only until it has fetched its images. A detached caller sends no `release.attend`. */
export async function* followFetch(
  call: ReleaseCall,
  id: string,
  {
    detach,
    signal,
  }: { readonly detach?: boolean | undefined; readonly signal?: AbortSignal | undefined },
): AsyncGenerator<ReleaseView, void> {
  const releases = detach
    ? poll(() => call('release.get', { id }), everyMs, signal)
    : followRelease(call, id, signal);
  for await (const release of releases) {
    yield release;
    // `Unapplied` means that the release has not changed the stack yet, because it is still fetching its images.
    if (!release.Unapplied || hasEnded(release)) return;
  }
}

/** Yields a release like `followRelease`, with no more than the permission `view:STACK`. */
export async function* followShip(
  call: Call<'stack.status'>,
  stack: string,
  id: string,
  signal?: AbortSignal,
): AsyncGenerator<ReleaseView, void> {
  const read = (): Promise<ResponseOf<'stack.status'>> =>
    call('stack.status', { id: stack, release: id });
  for await (const { Release: release } of poll(read, everyMs, signal)) {
    if (release) yield release;
    if (!release || hasEnded(release)) return;
  }
}
