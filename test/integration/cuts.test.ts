// Which connections end with a task, with the real conntrack in a network namespace.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { Conntrack } from '../../netplane/connections/conntrack.ts';
import { deletions } from '../../netplane/connections/cuts.ts';
import { type OwnNamespaces, ownNamespaces } from '../support/own-namespaces.ts';

let namespaces: OwnNamespaces;
let dir: string;
beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'cuts-'));
  namespaces = await ownNamespaces();
});
afterEach(async () => {
  await namespaces.end();
  rmSync(dir, { recursive: true });
});

const states = 'SYN_SENT SYN_RECV ESTABLISHED FIN_WAIT CLOSE_WAIT LAST_ACK TIME_WAIT CLOSE';
const kinds: readonly (readonly [name: string, flags: string])[] = [
  ...states
    .split(' ')
    .map((state, n) => [state, `-p tcp --state ${state} --sport ${n + 1} --dport 80`] as const),
  ['udp', '-p udp --sport 1 --dport 80'],
  ['unknown', '-p 50'],
];
const all = kinds.map(([name]) => name);

test.each([
  ['ipv4', '10.0.0.'],
  ['ipv6', 'fd00::'],
])(
  '%s: all open connections of a dead task end, and attempts to a stopping one',
  async (family, prefix) => {
    const inside = namespaces.run;
    const [dead, leaving, serving] = [`${prefix}2`, `${prefix}3`, `${prefix}20`];
    for (const address of [dead, leaving, serving])
      for (const [, flags] of kinds)
        await inside(['conntrack', ...`-I -t 900 -s ${prefix}9 -d ${address} ${flags}`.split(' ')]);
    const list = (...filter: string[]): Promise<string> =>
      inside(['conntrack', '-L', '--family', family, ...filter]);
    const left = async (address: string): Promise<readonly string[]> => {
      const text = await list('-r', address);
      return all.filter((name) => new RegExp(`\\b${name} `).test(text));
    };

    const ends = { dead: new Set([dead]), leaving: new Set([leaving]) };
    await new Conntrack(inside, dir).change(deletions(await list(), ends));

    expect(await left(dead)).toEqual(['TIME_WAIT', 'CLOSE']);
    expect(await left(leaving)).toEqual(all.filter((name) => name !== 'SYN_SENT'));
    expect(await left(serving)).toEqual(all);
    expect(deletions(await list(), ends)).toEqual([]);
  },
);
