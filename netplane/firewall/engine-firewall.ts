import { proxiedPorts } from './engine-proxies.ts';
import type { Firewall, Opening } from '../ports.ts';
import { ifNoRules, type RunProgram } from '../run.ts';

const openings =
  /^-A (?:DOCKER-USER -o (\S+) .*--ctstate DNAT|INPUT -i (\S+) -p udp .*--dport 53|DOCKER-USER -o (\S+) -m mark .*) -j ACCEPT$/gm;
/** Rules by which the engine publishes a container's port. */
const published = /^-A DOCKER .*! -i \S+ .*-p (\w+) .*-j DNAT --to-destination ([\d.]+):(\d+)$/gm;

// oxlint-disable-next-line regex/linear-time -- nft prints each of the engine's rules on one short line
const publishedByNftables = /iifname != "\S+" .*?(\w+) dport .*dnat to ([\d.]+):(\d+)/g;

const tables = ['filter', 'nat'] as const;
type Rules = Readonly<Record<(typeof tables)[number], string>>;

/** Rules that the engine creates only at its start. */
const bases: Rules = { filter: '-A FORWARD -j DOCKER-USER', nat: '-A PREROUTING ' };
/** Whether a rule is the engine's: its chains, jumps to them, and masquerading of containers. */
const isEngines = (line: string): boolean =>
  /^-N DOCKER|^-A DOCKER|^-A (FORWARD|PREROUTING|OUTPUT) .*-j DOCKER|^-A POSTROUTING .*-j MASQUERADE$/.test(
    line,
  );
const isWhole = (rules: Rules): boolean =>
  tables.every((table) =>
    rules[table].split('\n').some((line) => line.startsWith(bases[table]) && isEngines(line)),
  );

/** Input of `iptables-restore --noflush` that restores the engine's missing rules. */
export function restoration(known: Rules, left: Rules): string {
  const texts = tables.flatMap((table) => {
    const there = new Set(left[table].split('\n'));
    const missing = known[table].split('\n').filter((line) => isEngines(line) && !there.has(line));
    const lines = missing.map((line) => line.replace(/^-N (\S+)$/, ':$1 - [0:0]'));
    return lines.length === 0 ? [] : [`*${table}`, ...lines, 'COMMIT'];
  });
  return texts.map((line) => `${line}\n`).join('');
}

/**
 * The engine's iptables rules. The engine does not notice if another program removes them (`nft flush ruleset`, a firewall's
 * reload): its containers would have no connection to the outside, and it could not create networks. The last known rules are
 * restored.
 */
export class EngineFirewall {
  readonly #run: RunProgram;
  readonly #proxies: typeof proxiedPorts;
  #known: Rules | undefined;
  /** Whether rules were missing at the last check: an engine that starts removes some for a moment. */
  #isBroken = false;
  #usesProxies = false;

  constructor(run: RunProgram, proxies = proxiedPorts) {
    this.#run = run;
    this.#proxies = proxies;
  }

  /** Whether no event would announce the next thing to do: restoring the rules, or noting the port of a new proxy. */
  get needsPolling(): boolean {
    return this.#isBroken || this.#usesProxies;
  }

  /** @param hasIpv6 whether to read ip6tables, too */
  async look(hasIpv6 = false): Promise<Firewall> {
    const [firewall, ofIpv6] = await Promise.all([
      this.#look(),
      hasIpv6 ? this.#run(['ip6tables', '--wait', '-S', 'DOCKER-USER']).catch(ifNoRules) : '',
    ]);
    if (ofIpv6 === '') return firewall;
    const open = Array.from(
      ofIpv6.matchAll(openings),
      ([, ports, , subnets = '']): Opening =>
        ports === undefined ? `ipv6-subnets ${subnets}` : `ipv6-ports ${ports}`,
    );
    return { ...firewall, openInIpv6: new Set(open) };
  }

  async #look(): Promise<Firewall> {
    let rules = await this.#read();
    const other = isWhole(rules) ? undefined : await this.#ofNftables();
    if (other !== undefined) {
      // the engine has removed its iptables rules itself
      this.#known = undefined;
      this.#isBroken = false;
      this.#usesProxies = false;
      return other;
    }
    const isBroken = this.#known !== undefined && !isWhole(rules);
    if (isBroken && this.#isBroken && this.#known !== undefined) {
      await this.#run(['iptables-restore', '--wait', '--noflush'], restoration(this.#known, rules));
      rules = await this.#read();
    }
    this.#isBroken = isBroken && !isWhole(rules);
    if (isWhole(rules)) this.#known = rules;
    this.#usesProxies = !rules.filter.includes('-N DOCKER-USER');
    return this.#usesProxies ? { published: await this.#proxies() } : firewallOf(rules);
  }

  async #ofNftables(): Promise<Firewall | undefined> {
    const chain = 'ip docker-bridges nat-prerouting-and-output'.split(' ');
    const text = await this.#run(['nft', 'list', 'chain', ...chain]).catch(ifNoRules);
    return text === '' ? undefined : { published: portsIn(text, publishedByNftables) };
  }

  async #read(): Promise<Rules> {
    const [filter, nat] = await Promise.all(
      tables.map((table) => this.#run(['iptables', '--wait', '-t', table, '-S']).catch(ifNoRules)),
    );
    return { filter: filter ?? '', nat: nat ?? '' };
  }
}

function firewallOf({ filter, nat }: Rules): Firewall {
  const open = Array.from(filter.matchAll(openings), ([, ports, names, subnets]): Opening => {
    if (subnets !== undefined) return `subnets ${subnets}`;
    return ports === undefined ? `names ${names}` : `ports ${ports}`;
  });
  return { open: new Set(open), published: portsIn(nat, published) };
}

const portsIn = (text: string, rule: RegExp): readonly string[] =>
  Array.from(
    text.matchAll(rule),
    ([, protocol, address, port]) => `${address} . ${protocol} . ${port}`,
  );
