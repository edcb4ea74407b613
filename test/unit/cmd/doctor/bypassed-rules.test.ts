import { expect, test } from '@jest/globals';
import { bypassedRuleFindings } from '../../../../cmd/doctor/bypassed-rules.ts';

const accept = 'oifname "ns-*" ct status dnat accept comment "natswarm"';
const ban = 'ip saddr 192.0.2.1 drop';
const chain = (...rules: string[]): string =>
  `table inet filter {\n\tchain forward {\n\t\t${rules.join('\n\t\t')}\n\t}\n}\n`;

test.each([ban, 'tcp dport 5432 reject with tcp reset'])(
  'a restriction after natswarm’s rule is quoted in a warning: %s',
  (rule) => {
    expect(bypassedRuleFindings(chain(accept, rule))).toMatchObject([
      { verdict: 'warning', said: expect.stringContaining(rule) },
    ]);
  },
);

test.each([
  ['a restriction before natswarm’s rule', chain(ban, accept)],
  ['a restriction in another chain', chain(accept) + chain(ban)],
  ['a rule that names no client or port', chain(accept, 'ct state invalid drop', 'counter drop')],
  ['a rule for outbound traffic', chain(accept, 'iifname "ns-*" tcp dport 25 drop')],
  ['the word drop in a comment', chain(accept, 'tcp dport 80 accept comment "never drop"')],
])('%s causes no warning', (_, ruleset) => {
  expect(bypassedRuleFindings(ruleset)).toEqual([]);
});
