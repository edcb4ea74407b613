import { hasReason } from '../domain/fault-reasons.ts';
import type { Call, RequestOf, ResponseOf } from '../domain/operations/mod.ts';
import { sleep } from './requester.ts';

export type ReleaseView = ResponseOf<'release.get'>;
export type StackHistory = ResponseOf<'release.list'>[number];
export type ReleaseCall =
  Call<`release.${'list' | 'get' | 'diff' | 'submit' | 'wait' | 'rollback'}`>;

const everyMs = 200;

export const hasEnded = ({ Outcome }: ReleaseView): boolean =>
  Outcome !== 'running' && Outcome !== 'rolling-back';

export const historyIn = async (
  call: ReleaseCall,
  stack: string,
): Promise<StackHistory | undefined> => (await call('release.list', { stack }))[0];

/** Submits a release after those of its stack that came first. */
export async function submitInTurn(
  call: ReleaseCall,
  request: RequestOf<'release.submit'>,
  onWait: (place: ResponseOf<'release.wait'>) => void,
  signal?: AbortSignal,
): Promise<ResponseOf<'release.submit'>> {
  const { id, key = crypto.randomUUID() } = request;
  for (;;) {
    try {
      return await call('release.submit', { ...request, key });
    } catch (error) {
      signal?.throwIfAborted();
      if (!hasReason(error, 'stack-busy')) throw error;
    }
    for (; ; await sleep(5 * everyMs, signal)) {
      const place = await call('release.wait', { id, key });
      if (place.Ahead === 0 && place.Release === undefined) break;
      onWait(place);
    }
  }
}

/** Yields a release again and again, and last when it has ended. */
export async function* followRelease(
  call: ReleaseCall,
  id: string,
  signal?: AbortSignal,
): AsyncGenerator<ReleaseView, void> {
  for (; ; await sleep(everyMs, signal)) {
    const release = await call('release.get', { id });
    yield release;
    if (hasEnded(release)) return;
  }
}
