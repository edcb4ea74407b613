import type { Call, RequestOf, ResponseOf } from '../domain/operations/mod.ts';

export type ReleaseView = ResponseOf<'release.get'>;
export type StackHistory = ResponseOf<'release.list'>[number];
export type ReleaseCall = Call<`release.${'list' | 'get' | 'diff' | 'submit' | 'rollback'}`>;

const everyMs = 200;
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export const hasEnded = ({ Outcome }: ReleaseView): boolean =>
  Outcome !== 'running' && Outcome !== 'rolling-back';

export const historyIn = async (
  call: ReleaseCall,
  stack: string,
): Promise<StackHistory | undefined> => (await call('release.list', { stack }))[0];

/** Submits a release as soon as no other one of its stack is unfinished. */
export async function submitInTurn(
  call: ReleaseCall,
  request: RequestOf<'release.submit'>,
  onWait: (holder: NonNullable<StackHistory['Holder']>) => void,
): Promise<ResponseOf<'release.submit'>> {
  const holder = async () =>
    request.replace ? undefined : (await historyIn(call, request.id))?.Holder;
  for (;;)
    try {
      return await call('release.submit', request);
    } catch (error) {
      if (!/^release \d+ of .* has not ended$/.test((error as Error).message)) throw error;
      for (let found = await holder(); found; found = await holder()) {
        onWait(found);
        await pause(5 * everyMs);
      }
    }
}

/** Yields a release again and again, and last when it has ended. */
export async function* followRelease(
  call: ReleaseCall,
  id: string,
): AsyncGenerator<ReleaseView, void> {
  for (; ; await pause(everyMs)) {
    const release = await call('release.get', { id });
    yield release;
    if (hasEnded(release)) return;
  }
}
