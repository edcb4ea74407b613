import type { Finding } from '../../domain/model/finding.ts';
import { listed } from '../../domain/words.ts';

/** The end of the rule with which netplane/firewall/host-firewall.ts accepts published ports in a default-deny forward chain. */
const acceptsPorts = 'ct status dnat accept comment "natswarm"';

/** Whether a rule denies certain clients or ports. A chain's final drop does not count, nor does a rule for containers' outbound traffic. */
function isRestriction(rule: string): boolean {
  const unquoted = rule.replaceAll(/"[^"]*"/g, '');
  const denies = / (?:drop|reject)\b/.test(unquoted);
  const isSelective = / (?:saddr|dport|proto-dst) /.test(unquoted);
  return denies && isSelective && !rule.includes('iifname "ns-');
}

/**
 * Warns about the user's nftables rules that come after natswarm has accepted connections to published ports.
 * @param ruleset the output of `nft list ruleset`
 */
export function bypassedRuleFindings(ruleset: string): readonly Finding[] {
  const bypassed = ruleset.split('\tchain ').flatMap((chain) => {
    const rules = chain.split('\n').map((line) => line.trim());
    const accepted = rules.findIndex((rule) => rule.endsWith(acceptsPorts));
    return accepted < 0 ? [] : rules.slice(accepted).filter(isRestriction);
  });
  if (bypassed.length === 0) return [];
  return [
    {
      id: 'bypassed-nftables-rules',
      of: 'nftables rules',
      verdict: 'warning',
      said: `published ports bypass these rules of a default-deny forward chain: ${listed(bypassed.map((rule) => `'${rule}'`))}`,
      todo: 'if they should restrict published ports, move them to a separate chain with "policy accept". See docs/security.md#host-firewall',
    },
  ];
}
