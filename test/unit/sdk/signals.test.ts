import { expect, test } from '@jest/globals';
import type { ClientLink } from '../../../sdk/link.ts';
import { AnySwarm } from '../../../sdk/swarm.ts';
import type { CallOptions } from '../../../sdk/types.ts';

type Use = (swarm: AnySwarm, options: { readonly signal: AbortSignal }) => Promise<unknown>;

/** A swarm whose requests get these results. Any other request waits for its signal, as during an outage. */
function swarmWith(results: Readonly<Record<string, unknown>>) {
  const sent: object[] = [];
  const requestWithRetry = (operation: string, body: object, signal: CallOptions['signal']) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      sent.push(body);
      if (operation in results) resolve({ result: results[operation], index: 1 });
      else signal?.addEventListener('abort', () => reject(signal.reason as Error));
    });
  return { swarm: new AnySwarm({ requestWithRetry } as unknown as ClientLink), sent };
}

/** Aborts a call once it waits. Resolves with its outcome, or with `waiting` if that takes a timer. */
async function aborted(use: Use, results: Readonly<Record<string, unknown>>): Promise<unknown> {
  const { swarm, sent } = swarmWith(results);
  const end = new AbortController();
  const outcome = use(swarm, { signal: end.signal }).catch((error: unknown) => error);
  await new Promise(setImmediate);
  expect(sent).not.toEqual([]);
  expect(sent.filter((body) => 'signal' in body)).toEqual([]);
  end.abort('stop');
  return Promise.race([outcome, new Promise((resolve) => setImmediate(resolve, 'waiting'))]);
}

const calls = {
  list: (swarm, options) => swarm.list('task', {}, undefined, options),
  login: (swarm, options) => swarm.login('registry', 'user', 'password', options),
  logout: (swarm, options) => swarm.logout('registry', options),
  pushImage: (swarm, options) => swarm.pushImage('app', options),
  'service.get': (swarm, options) => swarm.service('web').get(options),
  'service.scale': (swarm, options) => swarm.service('web').scale(1, options),
  'service.sendLoad': (swarm, options) => swarm.service('web').sendLoad(1, options),
  'service.patch': (swarm, options) => swarm.service('web').patch({}, options),
  'service.rollback': (swarm, options) => swarm.service('web').rollback(options),
  'service.remove': (swarm, options) => swarm.service('web').remove(options),
  'stack.history': (swarm, options) => swarm.stack('shop').history(options),
  'stack.diff': (swarm, options) => swarm.stack('shop').diff(1, 2, options),
  'stack.deploy': (swarm, options) => swarm.stack('shop').deploy({ services: [], ...options }),
  'stack.rollback': (swarm, options) => swarm.stack('shop').rollback(1, options),
  'volume.get': (swarm, options) => swarm.volume('data').get(options),
  'volume.move': (swarm, options) => swarm.volume('data').move('n1', options),
  'volume.restore': (swarm, options) => swarm.volume('data').restore(options),
  'volume.backup': (swarm, options) => swarm.volume('data').backup(options),
  'volume.verify': (swarm, options) => swarm.volume('data').verify(options),
  'volume.snapshots': (swarm, options) => swarm.volume('data').snapshots(options),
  'volume.cancel': (swarm, options) => swarm.volume('data').cancel(options),
  'volume.adopt': (swarm, options) => swarm.volume('data').adopt('n1', options),
  'volume.release': (swarm, options) => swarm.volume('data').release(options),
  'volume.prune': (swarm, options) => swarm.volume('data').prune(options),
  'proxy.enable': (swarm, options) => swarm.proxy().enable(options),
  'proxy.get': (swarm, options) => swarm.proxy().get(options),
  'proxy.disable': (swarm, options) => swarm.proxy().disable(options),
  'proxy.retry': (swarm, options) => swarm.proxy().retry('example.org', options),
} satisfies Record<string, Use>;

test.each(Object.entries<Use>(calls))(
  '%s rejects with the reason of its signal',
  async (_, use) => {
    expect(await aborted(use, {})).toBe('stop');
  },
);

const begun = { ID: 'x' };
const moving = { Copies: [], Transfer: begun };
test.each([
  ['stack.deploy', { 'release.submit': begun, 'release.get': { Outcome: 'running' } }],
  ['volume.move', { 'volume.move': begun, 'volume.get': moving }],
  ['volume.verify', { 'volume.verify': begun, 'volume.get': { Verification: begun } }],
  ['pushImage', { 'image.push': [{ NodeID: 'n1', State: 'fetching' }] }],
] as const)('%s stops at once between two polls', async (name, results) => {
  expect(await aborted(calls[name], results)).toBe('stop');
});

test('a log stream ends at once between two polls', async () => {
  const results = { 'service.logs': { lines: [], places: {}, isMore: false } };
  const use: Use = (swarm, options) => swarm.service('web').logs(options).next();
  expect(await aborted(use, results)).toEqual({ done: true, value: undefined });
});
