/*
 * Decides where natswarm's ACCEPT rules are in the engine's iptables filter table. They must follow the user's rules in DOCKER-USER, and
 * precede the engine's rules, which drop packets between bridges. They have their own chain, which is reached in two ways:
 *
 * - FORWARD jumps to it after DOCKER-USER. DOCKER-FORWARD is not used, because the engine flushes it at each start, and 28.0.0 lacks it.
 * - A starting engine moves its rules in front of that jump, until the daemon notices. To keep traffic between bridges flowing meanwhile,
 * the end of DOCKER-USER also jumps to natswarm's chain. These jumps never match packets from external clients, so a rule that the user
 * appends to DOCKER-USER applies to external clients at once.
 *
 * A `table` is the lines that `iptables -S` prints.
 */

/** natswarm's chain. With the DOCKER prefix, a downgraded daemon restores the chain too. Otherwise, restoring the jumps would fail. */
const ownChain = 'DOCKER-NATSWARM';
const ownJump = `-j ${ownChain}`;
/** The jumps at the end of DOCKER-USER, for packets from natswarm's and the engine's bridges. `+` is iptables' wildcard. */
const containerJumps = ['ns-+', 'br-+', 'docker0'].map((bridge) => `-i ${bridge} ${ownJump}`);

/** Matches the rules that natswarm 0.4 and earlier insert at the top of DOCKER-USER. */
const legacyRule =
  /^-o ns-[\w.-]+ -m (?:conntrack --ctstate DNAT|mark --mark 0x1000\/0x1000) -j ACCEPT$/;

/** Returns a chain's rules, without the `-A CHAIN` prefix. */
export function rulesIn(table: readonly string[], chain: string): readonly string[] {
  const prefix = `-A ${chain} `;
  return table.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length));
}

/** Reports whether natswarm has added this rule to FORWARD or DOCKER-USER. */
export const isOwnRule = (rule: string): boolean => rule.endsWith(ownJump) || legacyRule.test(rule);

/** Returns natswarm's ACCEPT rules, including those that an earlier version has left in DOCKER-USER. */
export function acceptRulesIn(table: readonly string[]): readonly string[] {
  const legacy = rulesIn(table, 'DOCKER-USER').filter((rule) => legacyRule.test(rule));
  return [...rulesIn(table, ownChain), ...legacy];
}

/** Returns the iptables commands after which exactly the wanted ACCEPT rules are in force. They must run as one transaction. */
export function planForwardChain(
  table: readonly string[],
  wanted: readonly string[],
): readonly string[] {
  const hasChain = table.includes(`-N ${ownChain}`);
  if (wanted.length === 0)
    return [
      ...removeOwnRules(table, 'FORWARD'),
      ...removeOwnRules(table, 'DOCKER-USER'),
      ...(hasChain ? [`-F ${ownChain}`, `-X ${ownChain}`] : []),
    ];
  const present = rulesIn(table, ownChain);
  const obsolete = present.filter((rule) => !wanted.includes(rule));
  const missing = [...new Set(wanted)].filter((rule) => !present.includes(rule));
  return [
    ...(hasChain ? [] : [`-N ${ownChain}`]),
    ...obsolete.map((rule) => `-D ${ownChain} ${rule}`),
    ...missing.map((rule) => `-A ${ownChain} ${rule}`),
    ...placeForwardJump(table),
    ...placeContainerJumps(table),
  ];
}

/** Returns the commands that put an existing jump in FORWARD back in its place. They add nothing, so they may run beside a check. */
export const planJumpMove = (table: readonly string[]): readonly string[] =>
  rulesIn(table, 'FORWARD').includes(ownJump) ? placeForwardJump(table) : [];

const removeOwnRules = (table: readonly string[], chain: string): readonly string[] =>
  rulesIn(table, chain)
    .filter(isOwnRule)
    .map((rule) => `-D ${chain} ${rule}`);

/** Makes natswarm's jump the first one after DOCKER-USER. Other programs' rules may be between them. */
function placeForwardJump(table: readonly string[]): readonly string[] {
  const userJump = '-j DOCKER-USER';
  const rules = rulesIn(table, 'FORWARD');
  if (!rules.includes(userJump)) return [];
  const jumps = rules.filter((rule) => rule.startsWith('-j DOCKER'));
  if (jumps.indexOf(ownJump) === jumps.indexOf(userJump) + 1) return [];
  // iptables numbers rules from 1
  const userNumber = rules.filter((rule) => !isOwnRule(rule)).indexOf(userJump) + 1;
  return [...removeOwnRules(table, 'FORWARD'), `-I FORWARD ${userNumber + 1} ${ownJump}`];
}

/** Puts the jumps after the last reachable rule of DOCKER-USER. Older engines end that chain with an unconditional RETURN. */
function placeContainerJumps(table: readonly string[]): readonly string[] {
  const rules = rulesIn(table, 'DOCKER-USER');
  const others = rules.filter((rule) => !isOwnRule(rule));
  const end = others.includes('-j RETURN') ? others.indexOf('-j RETURN') : others.length;
  const wanted = others.toSpliced(end, 0, ...containerJumps);
  if (rules.join('\n') === wanted.join('\n')) return [];
  return [
    ...removeOwnRules(table, 'DOCKER-USER'),
    ...containerJumps.map((rule, i) => `-I DOCKER-USER ${end + i + 1} ${rule}`),
  ];
}
