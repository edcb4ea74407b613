import { expect, test } from '@jest/globals';
import { limits } from '../../../../domain/common/limits.ts';
import { explainProblem } from '../../../../domain/proxy/acme-errors.ts';
import {
  challengeBegun,
  type Order,
  orderEnded,
  type OrderResult,
  planCertificates,
} from '../../../../domain/proxy/certificates.ts';
import { sitesOf } from '../../../../domain/proxy/sites.ts';
import { problems } from '../../../../domain/monitoring/problems/problems.ts';
import { traefikConfig } from '../../../../domain/proxy/traefik.ts';
import { range } from '../../../support/tier.ts';
import type { World } from '../orchestration/planners/world.ts';
import { publish, serve, withProxy } from './world.ts';

const [hour, day] = [3_600_000, 86_400_000];
const host = 'a.example';
const issued =
  (lifetime: number) =>
  (now: number): OrderResult => ({
    certificate: { chainPem: 'chain', keyPem: 'key', notBefore: now, notAfter: now + lifetime },
  });

function site(): World {
  const world = withProxy();
  serve(world, world.store.get('proxy', 'proxy')?.serviceId ?? '');
  publish(world, 'web', { host });
  return world;
}

/** The times of the orders in the next `ms`. A new leader makes each plan; without a result, it has died during the order. */
function ordersIn(
  world: World,
  ms: number,
  resultAt: (now: number) => OrderResult | undefined,
): readonly number[] {
  const times: number[] = [];
  for (const start = world.now; world.now < start + ms;) {
    const { orders, changes, wakeAt } = planCertificates(world.store, new Set(), world.now);
    world.apply(changes);
    for (const order of orders) {
      times.push(world.now - start);
      const result = resultAt(world.now);
      if (result) world.apply(orderEnded(world.store, order, result, world.now));
    }
    if (orders.length === 0) world.now = wakeAt;
  }
  return times;
}

test.each([6, 90])('a certificate for %d days is renewed after two thirds of that', (days) => {
  expect(ordersIn(site(), days * day, issued(days * day))).toEqual([0, (days * day * 2) / 3]);
});

test.each<[string, (now: number) => OrderResult | undefined]>([
  ['every leader dies', () => undefined],
  ['every order fails', () => ({ error: 'no' })],
  ['every certificate is due at once', (now) => issued(day)(now - 20 * hour)],
])('there are five orders in the first hour if %s', (_, resultAt) => {
  expect(ordersIn(site(), hour, resultAt)).toEqual([0, 15_000, 75_000, 315_000, 1_275_000]);
});

test('a rate limit is obeyed, also by a retry and after the service was recreated', () => {
  const world = site();
  ordersIn(world, hour, () => explainProblem(host, { type: 'rateLimited', waitMs: 5 * hour }));
  expect(() => world.send('proxy.retry', { id: host })).toThrow('rate limit');
  world.send('service.remove', { id: 'web' });
  ordersIn(world, hour, issued(day));
  publish(world, 'again', { host });
  expect(ordersIn(world, 4 * hour, issued(day))).toEqual([3 * hour]);
});

test('a failed renewal keeps the certificate and is reported', () => {
  const world = site();
  ordersIn(world, hour, issued(day));
  ordersIn(world, 16 * hour, () =>
    explainProblem(host, {
      type: 'urn:ietf:params:acme:error:unauthorized',
      detail: '404\u001b[2J',
    }),
  );
  expect(sitesOf(world.store)[0]?.tls?.keyPem).toBe('key');
  const { why } =
    problems({ view: world.store }, world.now).find(({ kind }) => kind === 'domain-failing') ?? {};
  expect(why).toContain('another server responds at a.example; point all of its DNS records');
  expect(why).not.toContain('\u001b');
});

test('nothing is ordered while no proxy can respond to the challenge', () => {
  const world = site();
  world.send('proxy.disable', {});
  world.run(1_000);
  expect(ordersIn(world, hour, issued(day))).toEqual([]);
});

test('concurrent orders and unused certificates are bounded', () => {
  const world = withProxy();
  publish(world, 'web', {
    host: range(0, 20)
      .map((n) => `h${n}`)
      .join(),
  });
  expect(planCertificates(world.store, new Set(['h0']), world.now).orders).toHaveLength(
    limits.certificateOrdersMax - 1,
  );
  world.send('service.remove', { id: 'web' });
  const attempts = { source: '', count: 1, retryAt: world.now };
  world.apply(
    range(0, limits.unusedDomainsMax + 5).map((n) => ({
      op: 'put',
      kind: 'domain',
      object: { id: `h${n}`, attempts },
    })),
  );
  ordersIn(world, 1, issued(day));
  expect(world.store.count('domain')).toBe(limits.unusedDomainsMax);
  ordersIn(world, day, issued(day));
  expect(world.store.count('domain')).toBe(0);
});

test('a certificate from a secret does not wait for the CA’s orders', () => {
  const world = site();
  world.send('secret.create', { spec: { Name: 'tls', Data: 'MA==' } });
  publish(world, 'own', { host: 'z.example', certificate: 'tls' });
  const running = new Set(range(0, limits.certificateOrdersMax).map(String));
  expect(planCertificates(world.store, running, world.now).orders).toMatchObject([
    { host: 'z.example' },
  ]);
});

test('the proxy answers only the token of an order in progress', () => {
  const world = site();
  const rule = (): unknown =>
    JSON.parse(traefikConfig(sitesOf(world.store), { trusted: [] }, 'x:1', 1)).http.routers.acme
      ?.rule;
  const { orders, changes } = planCertificates(world.store, new Set(), world.now);
  const order = orders[0] as Order;
  world.apply(changes);
  expect(() => challengeBegun(world.store, order, 'a`) || Path(`/')).toThrow('invalid token');
  world.apply(challengeBegun(world.store, order, 'a-Z_0'));
  expect(rule()).toBe('Path(`/.well-known/acme-challenge/a-Z_0`)');
  world.apply(orderEnded(world.store, order, { error: 'refused' }, world.now));
  expect(rule()).toBeUndefined();
});
