// Decides how the engine's iptables rules are restored after another program, such as a firewall reload, has removed them. The daemon
// compares the rules that it has `saved` earlier with the `remaining` ones, and restores the difference.

import { isOwnRule, rulesIn } from './forward-chain.ts';

/** The lines that `iptables -S` prints for each table. */
export interface IptablesRules {
  readonly filter: readonly string[];
  readonly nat: readonly string[];
}

const userJump = '-A FORWARD -j DOCKER-USER';

/** Reports whether a rule belongs to the engine: its chains, jumps to them, and masquerading of containers. */
const isEngineRule = (line: string): boolean =>
  /^-N DOCKER|^-A DOCKER|^-A (FORWARD|PREROUTING|OUTPUT) .*-j DOCKER|^-A POSTROUTING .*-j MASQUERADE$/.test(
    line,
  );

/** Reports whether the rules that the engine creates only at startup exist. */
export const hasStartupRules = ({ filter, nat }: IptablesRules): boolean =>
  filter.includes(userJump) &&
  nat.some((line) => line.startsWith('-A PREROUTING ') && isEngineRule(line));

/** Reports whether FORWARD has lost all jumps to the engine's chains. A starting engine removes only one at a time. */
export const isFlushed = ({ filter }: IptablesRules): boolean =>
  !rulesIn(filter, 'FORWARD').some((rule) => rule.includes('-j DOCKER'));

/** Returns the input of `iptables-restore --noflush` that restores the missing rules. */
export function restoreScript(saved: IptablesRules, remaining: IptablesRules): string {
  const wanted: IptablesRules = {
    filter: filterRules(saved.filter, remaining.filter),
    nat: saved.nat.filter(isEngineRule),
  };
  const texts = (['filter', 'nat'] as const).flatMap((table) => {
    const present = new Set(remaining[table]);
    const commands = wanted[table].filter((line) => !present.has(line)).map(commandFor);
    return commands.length === 0 ? [] : [`*${table}`, ...commands, 'COMMIT'];
  });
  return texts.map((line) => `${line}\n`).join('');
}

/**
 * Converts a line of `iptables -S` to a restore command. The jump to DOCKER-USER is inserted rather than appended, because it must precede
 * the engine's remaining rules.
 */
const commandFor = (line: string): string =>
  line === userJump ? line.replace('-A', '-I') : line.replace(/^-N (\S+)$/, ':$1 - [0:0]');

/**
 * Returns the engine's rules and the user's rules in DOCKER-USER. If a firewall reload has filled that chain, its earlier rules are
 * obsolete. Otherwise they are restored with the deleted chains that they jump to, such as fail2ban's.
 */
function filterRules(saved: readonly string[], remaining: readonly string[]): readonly string[] {
  const isReloaded = rulesIn(remaining, 'DOCKER-USER').some((rule) => !isOwnRule(rule));
  if (isReloaded)
    return saved.filter((line) => isEngineRule(line) && !line.startsWith('-A DOCKER-USER '));
  const userChains = userChainsToRestore(saved, remaining);
  // In `-N CHAIN` and `-A CHAIN …`, the chain is the second word.
  const chainOf = (line: string): string => line.split(' ')[1] ?? '';
  return saved.filter((line) => isEngineRule(line) || userChains.has(chainOf(line)));
}

/** Returns DOCKER-USER and the deleted chains that it jumps to, directly or through other deleted chains. */
function userChainsToRestore(
  saved: readonly string[],
  remaining: readonly string[],
): ReadonlySet<string> {
  const deleted = new Set(
    saved.filter((line) => line.startsWith('-N ') && !remaining.includes(line)),
  );
  const chains = new Set(['DOCKER-USER']);
  // The loop also visits the chains that it adds.
  for (const chain of chains)
    for (const rule of rulesIn(saved, chain)) {
      const target = rule.split(' ').at(-1) ?? '';
      if (deleted.has(`-N ${target}`)) chains.add(target);
    }
  return chains;
}
