/** Reads other programs' chains from the output of `nft --handle list ruleset`. */

export interface NftRule {
  readonly text: string;
  readonly handle: string;
}

export interface NftChain {
  /** The family and the name, such as `inet filter`. */
  readonly table: string;
  readonly name: string;
  /** Undefined unless it is an active base chain that can filter packets. */
  readonly hook: string | undefined;
  readonly dropsByDefault: boolean;
  /** Whether only the program that created its table may change it. */
  readonly isOwned: boolean;
  readonly rules: readonly NftRule[];
}

/** Matches the name and body of each `ip` or `inet` table that is not one of natswarm's. */
const tablePattern = /^table ((?:ip|inet) (?!(?:tunnel_|drill_)?natswarm )\S+) \{.*\n([^]*?)^\}/gm;
const chainPattern = /^\tchain (\S+) \{.*\n([^]*?)^\t\}/gm;
const basePattern = /^\t\ttype (?:filter|route) hook (\w+) .*policy (\w+);/m;
const rulePattern = /^\t\t(\S.*) # handle (\d+)$/gm;
/** Matches a rule that drops or rejects unconditionally. As a chain's last rule, it acts like the policy `drop`. */
const finalDrop = /^(counter packets \d+ bytes \d+ )?(log .*)?(drop|reject\b.*)( comment ".*")?$/;

/** Returns the chains that IPv4 packets can pass, except natswarm's own. */
export function chainsIn(ruleset: string): readonly NftChain[] {
  return [...ruleset.matchAll(tablePattern)].flatMap(([, table = '', content = '']) => {
    const flags = /^\tflags (.*)/m.exec(content)?.[1] ?? '';
    return Array.from(content.matchAll(chainPattern), ([, name = '', body = '']) => {
      const [, hook, policy] = basePattern.exec(body) ?? [];
      const rules = Array.from(body.matchAll(rulePattern), ([, text = '', handle = '']) => ({
        text,
        handle,
      }));
      return {
        table,
        name,
        hook: flags.includes('dormant') ? undefined : hook,
        dropsByDefault: policy === 'drop' || finalDrop.test(rules.at(-1)?.text ?? ''),
        isOwned: flags.includes('owner'),
        rules,
      };
    });
  });
}

/** Returns the rules of a chain, and of all chains to which it leads. */
export function rulesReachedFrom(first: NftChain, all: readonly NftChain[]): readonly string[] {
  const siblings = new Map(
    all.filter(({ table }) => table === first.table).map((chain) => [chain.name, chain]),
  );
  const reached = new Set([first]);
  // the loop also visits the chains that it adds
  for (const { rules } of reached)
    for (const { text } of rules)
      for (const [, name = ''] of text.matchAll(/\b(?:jump|goto) ([^\s,]+)/g))
        reached.add(siblings.get(name) ?? first);
  return [...reached].flatMap(({ rules }) => rules.map(({ text }) => text));
}
