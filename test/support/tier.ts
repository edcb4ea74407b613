const tier = process.env['NATSWARM_TEST_TIER'];

/** Set by `deploy/test --extended`. Tests import it from extended.ts. */
export const isExtended = tier === 'extended';

/** Set by `npm run search -- --sweeps`, which runs the unit tests and simulations that import this or `sample`. */
export const hasWholeSweeps = tier === 'sweeps';

/** Set by deploy/test for `--full` and for areas, and in the tiers above. */
export const isFull = tier === 'full' || isExtended || hasWholeSweeps;

/** With NATSWARM_TEST_IPV6=1, test daemons give IPv6 to every overlay network but the ingress network, and with `ingress` also to that. */
export const forcedIpv6 = process.env['NATSWARM_TEST_IPV6'];

/** Removes the addresses that a network of IPv4 has only because of that variable. */
export const withoutForcedIpv6 = (addresses: readonly string[]): readonly string[] =>
  addresses.filter((address) => !(forcedIpv6 && address.includes(':')));

/** The image store of the engines whose tests name none. NATSWARM_TEST_STORE=overlay2 selects the classic one. */
export const defaultStore =
  process.env['NATSWARM_TEST_STORE'] === 'overlay2' ? 'overlay2' : 'containerd';

/** The cases of a sweep: all of them for `npm run search -- --sweeps`, and otherwise `count` evenly spaced ones. */
export function sample<T>(cases: readonly T[], count: number): T[] {
  const picked = Array.from({ length: count }, (_, n) =>
    Math.floor(((n + 0.5) * cases.length) / count),
  );
  return cases.filter((_, index) => hasWholeSweeps || picked.includes(index));
}

/** The numbers from `from` up to, but not including, `to`. */
export const range = (from: number, to: number, step = 1): number[] =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, n) => from + n * step);

/** The tier's seeds, unless `npm run search` names others. It selects the tests whose titles end with ", seed N". */
export const seedsToRun = (ofTier: readonly number[]): number[] =>
  process.env['NATSWARM_TEST_SEEDS']?.split(',').map(Number) ?? [...new Set(ofTier)];
