import { expect, test } from '@jest/globals';
import { type RoutingRule, routingTable, ruleLines } from '../../../../netplane/links/routing.ts';

const ofMachine: readonly RoutingRule[] = [
  { priority: 0, table: 'local' },
  { priority: 32_766, table: 'main' },
  { priority: 32_767, table: 'default' },
];

/** What `ip -batch` makes of the lines. */
function after(rules: readonly RoutingRule[], isNeeded = true): readonly RoutingRule[] {
  const found = [...rules];
  for (const line of ruleLines(rules, isNeeded)) {
    const priority = Number(/priority (\d+)/.exec(line)?.[1]);
    const table = /table (\S+)/.exec(line)?.[1] ?? '';
    if (line.startsWith('rule add')) found.push({ priority, table });
    else
      found.splice(
        found.findIndex((rule) => rule.priority === priority && rule.table === table),
        1,
      );
  }
  expect(ruleLines(found, isNeeded)).toEqual([]);
  return found.toSorted((a, b) => a.priority - b.priority);
}
const tablesOf = (rules: readonly RoutingRule[]): readonly string[] =>
  rules.map(({ table }) => table);

test('the rules of a VPN that gives them no numbers come behind natswarm’s', () => {
  const own = String(routingTable);
  const alone = after(ofMachine);
  expect(tablesOf(alone)).toEqual(['local', own, 'main', 'default', own]);
  // as the kernel numbers them: each before the second one that is there
  const first = alone[1]?.priority ?? 0;
  const vpn = [
    { priority: first - 1, table: '51820' },
    { priority: first - 2, table: 'main' },
  ];
  const beside = after([...vpn, ...alone]);
  expect(tablesOf(beside)).toEqual(['local', own, 'main', '51820', 'main', 'default', own]);
  expect(after(beside.filter((rule) => !vpn.includes(rule)))).toEqual(alone);
  expect(after(beside, false).filter(({ table }) => table === own)).toEqual([]);
});
