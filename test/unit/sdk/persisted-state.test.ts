import { expect, test } from '@jest/globals';
import { SwarmError } from '../../../sdk/errors.ts';
import { PersistedState } from '../../../sdk/persisted-state.ts';
import type { ClientLink } from '../../../sdk/link.ts';

/** What the cluster keeps; the first answers are refusals. */
async function keeper(...refusals: readonly string[]) {
  const left = [...refusals];
  const kept: unknown[] = [];
  const failures: string[] = [];
  const requestWithRetry = (operation: string, { state }: { readonly state?: object }) => {
    if (operation === 'actor.kept') return Promise.resolve({ result: null });
    const code = left.shift();
    if (code !== undefined) return Promise.reject(new SwarmError(code, 'no'));
    kept.push(state);
    return Promise.resolve({ result: {} });
  };
  const warnings: string[] = [];
  const link = {
    requestWithRetry,
    warn: (text: string) => warnings.push(text),
  } as unknown as ClientLink;
  const state = await PersistedState.load(link, 'a', (error) => failures.push(String(error)));
  return { state, kept, failures, warnings };
}

test('the newest state is kept, and nothing is sent twice', async () => {
  const { state, kept } = await keeper();
  state.set({ n: 1 });
  state.set({ n: 2 });
  state.set({ n: 2 });
  await state.end();
  expect(kept).toEqual([{ n: 1 }, { n: 2 }]);
});

test('what was refused for now is sent again; what is wrong is not', async () => {
  const later = await keeper('ResourceExhausted');
  later.state.set({ n: 1 });
  while (later.kept.length === 0) await new Promise((resolve) => setTimeout(resolve, 20));
  expect(later.failures).toHaveLength(1);
  await later.state.end();
  expect(later.warnings).toEqual([]);

  const wrong = await keeper('InvalidArgument');
  wrong.state.set({ n: 1 });
  await wrong.state.end();
  expect(wrong.kept).toEqual([]);
  expect(wrong.failures).toHaveLength(1);
});

test('a last state that is not saved has a warning', async () => {
  const { state, kept, warnings } = await keeper('Unknown');
  state.set({ n: 1 });
  await state.end();
  expect(kept).toEqual([]);
  expect(warnings).toEqual([expect.stringContaining('actor a')]);
});

test('what is no JSON is refused where it is given', async () => {
  const { state } = await keeper();
  expect(() => state.set({ n: 1n })).toThrow('BigInt');
  expect(state.value).toBeUndefined();
});
