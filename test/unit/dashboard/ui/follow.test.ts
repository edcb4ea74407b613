import { expect, test } from '@jest/globals';
import { follow, SILENCE_MS } from '../../../../dashboard/ui/follow.ts';
import { type Server, serverAt } from '../../../../dashboard/ui/server.ts';
import type { State } from '../../../../dashboard/model/state.ts';
import type { Line } from '../../../../dashboard/model/protocol.ts';
import { HttpError } from '../../../../lib/http-error.ts';
import { small } from '../../../support/page/scenes.ts';
import { noon, wholeOf } from '../../../support/page/swarm.ts';

const whole = wholeOf(small());
const changes = { kind: 'changes', index: 481_221, at: noon + 1 } as const;

/** A server whose connections are these, one after the other; time passes when somebody waits. */
function play(connections: readonly (readonly Line[] | Error)[]) {
  const paths: string[] = [];
  const heard: string[] = [];
  const states: State[] = [];
  const scope = new AbortController();
  let at = 0;
  const server = {
    async *lines(path: string, signal: AbortSignal) {
      const connection = connections[paths.push(path) - 1];
      if (connection === undefined) return scope.abort();
      if (connection instanceof Error) throw connection;
      yield* connection;
      // silent from here on
      if (connection.length === 0)
        await new Promise((_, reject) => signal.addEventListener('abort', reject));
    },
  } as unknown as Server;
  const seen = {
    state: (state: State) => states.push(state),
    access: () => heard.push('access'),
    connection: (next: { readonly kind: string; readonly again?: number }) =>
      heard.push(next.again === undefined ? next.kind : `${next.kind} ${next.again}`),
  };
  const wait = async (ms: number, signal: AbortSignal): Promise<void> => {
    if (ms === SILENCE_MS) {
      // lines come at once: only a connection without any lets this time pass
      await new Promise(setImmediate);
      const isSilent = (connections[paths.length - 1] as readonly Line[] | undefined)?.length === 0;
      if (!isSilent && !signal.aborted)
        await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
    }
    at += ms;
  };
  const ended = follow(server, seen, { now: () => at, wait }, scope.signal);
  return { ended, paths, heard, states, now: () => at };
}

test('a stream that ends goes on where it was', async () => {
  const access = { kind: 'access', mayWrite: false, hasLogs: true } as const;
  const { ended, paths, heard, states } = play([[access, whole, changes], [changes]]);
  await ended;
  expect(paths).toEqual(['watch', 'watch?after=481221&stream=a', 'watch?after=481221&stream=a']);
  expect(heard).toEqual(['access', 'live', 'live', 'offline 1', 'live', 'offline 1']);
  expect(states.map(({ index }) => index)).toEqual([481_220, 481_221, 481_221]);
});

test('a server that is away is tried after 1, 2, 5, 5 s', async () => {
  const away = new TypeError('fetch failed');
  const { ended, heard, now } = play([away, away, away, away]);
  await ended;
  expect(heard).toEqual(['offline 1', 'offline 2', 'offline 5', 'offline 5']);
  expect(now()).toBe(13_000);
});

test('a connection without a line for too long is given up', async () => {
  const { ended, paths, now } = play([[], [whole]]);
  await ended;
  expect(paths).toHaveLength(3);
  expect(now()).toBeGreaterThanOrEqual(SILENCE_MS);
});

test('with a wrong token it does not try again', async () => {
  const { ended, paths, heard } = play([new HttpError(401, 'the token is missing or wrong')]);
  await ended;
  expect([paths.length, heard]).toEqual([1, ['refused']]);
});

test('what the daemon says of itself is passed on', async () => {
  const status = { kind: 'status', state: 'locked', at: noon, message: 'locked' } as const;
  const { ended, heard } = play([[status]]);
  await ended;
  expect(heard[0]).toBe('status');
});

test('a name cannot turn around what follows it', async () => {
  const request = (async () => new Response('{"name":"\u202Egnp.exe"}')) as unknown as typeof fetch;
  expect(await serverAt(() => 'abc', request).get('nodes/x')).toEqual({ name: 'gnp.exe' });
});

test('the token goes into the header, and the server’s message is the error', async () => {
  const asked: RequestInit[] = [];
  const request = (async (_: string, init: RequestInit) => {
    asked.push(init);
    return new Response('{"message":"no such service"}', { status: 404 });
  }) as typeof fetch;
  await expect(serverAt(() => 'abc', request).get('services/x')).rejects.toThrow('no such service');
  expect(asked[0]?.headers).toMatchObject({ authorization: 'Bearer abc' });
});
