import { expect, test } from '@jest/globals';
import { Cuts, deletions } from '../../../../netplane/connections/cuts.ts';
import { Problems } from '../../../../netplane/problems.ts';
import { settle } from '../../../support/settle.ts';

const entry = (state: string, task: string): string =>
  `tcp      6 99 ${state} src=192.0.2.9 dst=192.0.2.1 sport=4000 dport=8080 src=${task} dst=192.0.2.9 sport=80 dport=4000 [ASSURED] mark=0 use=1\n`;
const ofDead = { dead: ['10.0.0.2'], leaving: [] };
const deleted = '-D -p 6 --state ESTABLISHED -r 10.0.0.2';
const done = (): Promise<readonly string[]> => Promise.resolve([]);
const localAddresses = (): readonly string[] => ['192.0.2.1', '2001:db8::1'];

function cutsWith(list = () => Promise.resolve(entry('ESTABLISHED', '10.0.0.2'))) {
  const lines: string[] = [];
  const machine = {
    connections: async () => ({ text: await list(), retentionS: 120 }),
    conntrack: (more: readonly string[]) => Promise.resolve(void lines.push(...more)),
  };
  return { cuts: new Cuts(machine, new Problems(() => undefined), localAddresses), lines };
}

test('connections end only after a change of the rules that began after the task’s end', async () => {
  const { cuts, lines } = cutsWith();
  await cuts.cutAfter(() => {
    cuts.note(ofDead);
    return done();
  });
  await expect(cuts.cutAfter(() => Promise.reject(new Error('nft')))).rejects.toThrow('nft');
  await settle();
  expect(lines).toEqual([]);
  for (const _ of [1, 2]) {
    await cuts.cutAfter(done);
    await settle();
    expect(lines).toEqual([deleted]);
  }
});

test('without a list, all connections of a dead task end, and attempts to a stopping one', async () => {
  const { cuts, lines } = cutsWith(() => Promise.reject(new Error('maxBuffer length exceeded')));
  cuts.note({ ...ofDead, leaving: ['10.0.0.3'] });
  await cuts.cutAfter(() => Promise.resolve(['53']));
  await settle();
  expect(lines).toEqual([
    '-D -r 10.0.0.2',
    '-D -p 6 --state SYN_SENT -r 10.0.0.3',
    '-D -p udp -d 192.0.2.1 --orig-port-dst 53 -r 192.0.2.1',
    '-D -p udp -d 2001:db8::1 --orig-port-dst 53 -r 2001:db8::1',
  ]);
});

test('a new UDP port loses only its untranslated flows to this machine', async () => {
  const flow = (to: string, responder: string, port = 53): string =>
    `udp      17 25 src=192.0.2.9 dst=${to} sport=4000 dport=${port} [UNREPLIED] src=${responder} dst=192.0.2.9 sport=${port} dport=4000 mark=0 use=1\n`;
  const translated = flow('192.0.2.1', '10.0.0.2');
  const outbound = flow('198.51.100.1', '198.51.100.1');
  const otherPort = flow('192.0.2.1', '192.0.2.1', 5353);
  let listing = translated + outbound + otherPort;
  const { cuts, lines } = cutsWith(() => Promise.resolve(listing));
  await cuts.cutAfter(() => Promise.resolve(['53']));
  await settle();
  expect(lines).toEqual([]);

  const local = ['192.0.2.1', '2001:db8::1', '127.0.0.2'];
  listing += local.map((address) => flow(address, address).repeat(2)).join('');
  await cuts.cutAfter(() => Promise.resolve(['53']));
  await settle();
  expect(lines).toEqual(local.map((to) => `-D -p udp -d ${to} --orig-port-dst 53 -r ${to}`));
});

test('a full table needs one call for each state, also for an entry that is offloaded', () => {
  const offloaded = entry('', '10.0.0.2').replace('99  ', '').replace('ASSURED', 'OFFLOAD');
  const some = ['TIME_WAIT', 'ESTABLISHED'].map((state) => entry(state, '10.0.0.2')).join('');
  const ends = { dead: new Set(ofDead.dead), leaving: new Set<string>() };
  expect(deletions(some.repeat(150_000) + offloaded, ends)).toEqual([
    deleted,
    '-D -p 6 -r 10.0.0.2',
  ]);
});
