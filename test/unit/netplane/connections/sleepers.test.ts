import { expect, test } from '@jest/globals';
import type { ArrivalListener } from '../../../../netplane/connections/arrivals.ts';
import { heldChain, heldChainIn } from '../../../../netplane/connections/held.ts';
import { Problems, todoFor } from '../../../../netplane/problems.ts';
import { Sleepers } from '../../../../netplane/connections/sleepers.ts';
import { Host } from '../host.ts';

test('only the verdict of a chain for waiting clients counts among the traces of a machine', () => {
  const chain = heldChain('web');
  const lines = [
    `ip natswarm ${chain} packet: oif "lo" ip saddr 127.0.0.1 tcp dport 8095`,
    `ip natswarm ${chain} unknown rule handle 4 (verdict drop)`,
    `ip6 natswarm ${chain} rule meta nftrace set 1 drop (verdict drop)`,
    `ip natswarm ${chain} rule tcp flags != syn / fin,syn,rst,ack return (verdict return)`,
    `ip filter ${chain} rule drop (verdict drop)`,
    'ip natswarm strangers rule udp dport 4789 drop (verdict drop)',
  ];
  const found = lines.map((line) => heldChainIn(`trace id 00d927f2 ${line}`));
  expect(found).toEqual([undefined, chain, chain, undefined, undefined, undefined]);
});

test('a watch that keeps failing is started once for each check, logged once, and mended when it lasts', () => {
  const running = new Set<ArrivalListener>();
  const events: string[] = [];
  const arrivals = (listener: ArrivalListener) => {
    running.add(listener);
    return () => running.delete(listener);
  };
  const fail = (): void => {
    for (const { onFailure } of running) onFailure(new Error('nft monitor trace ended: 1'));
    running.clear();
  };
  const sleepers = new Sleepers({
    machine: { ...new Host().machine, arrivals },
    problems: new Problems((event) => events.push(event)),
    onHeld: () => undefined,
  });
  const state = () => [running.size, sleepers.canWake];
  sleepers.check();
  expect(state()).toEqual([0, true]);
  sleepers.watch();
  sleepers.watch();
  expect(state()).toEqual([1, true]);
  for (let n = 0; n < 3; n++) {
    fail();
    sleepers.watch();
    expect(state()).toEqual([0, false]);
    sleepers.check();
    expect(state()).toEqual([1, false]);
  }
  sleepers.check();
  expect(state()).toEqual([1, true]);
  expect(events).toEqual(['network_trouble', 'network_mended']);
  sleepers.stop();
  expect(running.size).toBe(0);
});

test('the reason that is reported for a failed watch has a remedy', () => {
  const listeners: ArrivalListener[] = [];
  const reasons: string[] = [];
  const arrivals = (listener: ArrivalListener) => {
    listeners.push(listener);
    return () => undefined;
  };
  new Sleepers({
    machine: { ...new Host().machine, arrivals },
    problems: new Problems((_, fields) => reasons.push((fields as { reason: string }).reason)),
    onHeld: () => undefined,
  }).watch();
  for (const { onFailure } of listeners) onFailure(new Error('nft monitor trace ended: 1'));
  expect(reasons.map(todoFor)).toEqual([
    expect.stringContaining('setpriv --pdeathsig KILL nft monitor trace'),
  ]);
});
