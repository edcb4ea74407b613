import { routingMarks } from '../links/routing.ts';
import type { RunProgram } from '../run.ts';

/*
 * Every firewall of the machine must accept a packet: the administrator's own, in nftables or iptables, and that of an engine
 * with the nftables backend. In chains that drop packets by default, natswarm inserts rules at the beginning: for DNS queries,
 * packets within the cluster's networks, and connections to published ports. An engine with iptables has its own chains for
 * that (engine-firewall.ts).
 */

/** A chain that the networks' packets pass. */
interface Gate {
  readonly program: 'nft' | 'iptables';
  /** In that program's syntax. */
  readonly chain: string;
  readonly kind: 'input' | 'forward' | 'engine';
  /** Whether it drops packets by default. */
  readonly isClosed: boolean;
  /** natswarm's rules in it, in the form that removes them. */
  readonly own: readonly string[];
  /** Whether another program's rule accepts all packets of the networks. */
  readonly isLeft: boolean;
}

const mark = 'comment "natswarm"';
const ways = ['iifname', 'oifname'] as const;
const { toContainer } = routingMarks;
const ofNftables = (bridges: string): Readonly<Record<Gate['kind'], readonly string[]>> => {
  const translated = ways.map((way) => `${way} "${bridges}" ct status dnat accept`);
  return {
    input: [`iifname "${bridges}" meta l4proto { tcp, udp } th dport 53 accept`],
    forward: [`iifname "${bridges}" oifname "${bridges}" accept`, ...translated],
    // the engine decides which networks reach each other, but not which subnets of one network
    engine: [...translated, `meta mark & ${toContainer} == ${toContainer} accept`],
  };
};
function ofIptables(bridges: string): Readonly<Record<Gate['kind'], readonly string[]>> {
  const all = bridges.replace('*', '+');
  return {
    input: ['udp', 'tcp'].map((name) => `-i ${all} -p ${name} -m ${name} --dport 53 -j ACCEPT`),
    forward: [
      `-i ${all} -o ${all} -j ACCEPT`,
      ...['-i', '-o'].map((way) => `${way} ${all} -m conntrack --ctstate DNAT -j ACCEPT`),
    ],
    engine: [],
  };
}

export class HostFirewall {
  readonly #run: RunProgram;

  constructor(run: RunProgram) {
    this.#run = run;
  }

  /**
   * Rejects with the first error, after all chains were changed.
   * @param bridges a wildcard, as nftables writes it
   */
  async acceptPackets(bridges: string): Promise<void> {
    const complaints: unknown[] = [];
    for (const gate of await this.#gates(bridges)) {
      const isCurrent = gate.own.length > 0;
      const change = gate.isClosed ? !isCurrent && this.#enter(gate, bridges) : this.#leave(gate);
      await Promise.resolve(change).catch((error: unknown) => complaints.push(error));
    }
    if (complaints.length > 0) throw complaints[0];
  }

  /** Chains that block containers' connections to other networks. */
  async closedTo(bridges: string): Promise<readonly string[]> {
    const gates = await this.#gates(bridges);
    return gates.flatMap(({ program, chain, kind, isClosed, isLeft }) =>
      kind === 'forward' && isClosed && !isLeft ? [`${program} ${chain}`] : [],
    );
  }

  /** Removes natswarm's rules from these firewalls. */
  async withdraw(bridges: string): Promise<void> {
    for (const gate of await this.#gates(bridges)) await this.#leave(gate);
  }

  async #enter({ program, chain, kind }: Gate, bridges: string): Promise<void> {
    if (program === 'iptables')
      for (const rule of ofIptables(bridges)[kind])
        await this.#run(['iptables', '--wait', '-I', chain, ...rule.split(' ')]);
    else {
      const insert = (rule: string): string => `insert rule ${chain} ${rule} ${mark}\n`;
      await this.#run(['nft', '-f', '-'], ofNftables(bridges)[kind].map(insert).join(''));
    }
  }

  async #leave({ program, chain, own }: Gate): Promise<void> {
    for (const rule of own)
      if (program === 'iptables')
        await this.#run(['iptables', '--wait', '-D', chain, ...rule.split(' ')]);
      else await this.#run(['nft', 'delete', 'rule', ...chain.split(' '), 'handle', rule]);
  }

  async #gates(bridges: string): Promise<readonly Gate[]> {
    const [nftables, iptables] = await Promise.all([
      this.#run(['nft', '--terse', '--handle', 'list', 'ruleset']),
      this.#run(['iptables', '--wait', '-S']).catch(() => ''),
    ]);
    // iptables cannot read its chains if nftables rules are added to them
    const isOfIptables = (chain: string): boolean =>
      iptables !== '' && /^ip filter [A-Z]+$/.test(chain);
    return [
      ...gatesIn(nftables, bridges).filter(({ chain }) => !isOfIptables(chain)),
      ...iptablesGates(iptables, bridges),
    ];
  }
}

/** Of a list of nftables. */
function gatesIn(ruleset: string, bridges: string): readonly Gate[] {
  const tables = ruleset.matchAll(/^table ((?:ip|inet) (?!natswarm )\S+) \{.*\n([^]*?)^\}/gm);
  return Array.from(tables, ([, table = '', chains = '']) =>
    Array.from(chains.matchAll(/^\tchain (\S+) \{.*\n([^]*?)^\t\}/gm), ([, name = '', body = '']) =>
      gateOf(`${table} ${name}`, body.trim().split(/\n\t*/), bridges),
    ),
  ).flat(2);
}

function gateOf(chain: string, lines: readonly string[], bridges: string): readonly Gate[] {
  const [head = ''] = lines;
  const [, hook, policy] = /^type filter hook (input|forward) .*policy (\w+);/.exec(head) ?? [];
  const ofEngine = 'ip docker-bridges ';
  const isIntoBridge = chain.startsWith(
    `${ofEngine}filter-forward-in__${bridges.replace('*', '')}`,
  );
  if (!isIntoBridge && (hook === undefined || chain.startsWith(ofEngine))) return [];
  const kind = isIntoBridge ? 'engine' : (hook as 'input' | 'forward');
  const end =
    /^(counter packets \d+ bytes \d+ )?(log .*)?(drop|reject\b.*)( comment ".*")? # handle/;
  const isClosed = policy === 'drop' || end.test(lines.at(-1) ?? '');
  const own = lines.flatMap((line) =>
    line.includes(mark) ? (line.split('# handle ')[1] ?? []) : [],
  );
  const isLeft = lines.some((line) => /^iifname "ns-\S*" (counter .*)?accept/.test(line));
  return [{ program: 'nft', chain, kind, isClosed, own, isLeft }];
}

/** @param list what `iptables -S` prints */
function iptablesGates(list: string, bridges: string): readonly Gate[] {
  const lines = list.split('\n');
  const isEngines = lines.includes('-A FORWARD -j DOCKER-FORWARD');
  return (['input', 'forward'] as const).map((kind) => {
    const chain = kind.toUpperCase();
    const head = `-A ${chain} `;
    const inside = lines.flatMap((line) => (line.startsWith(head) ? line.slice(head.length) : []));
    const isEnd = /^-j (DROP|REJECT)\b/.test(inside.at(-1) ?? '');
    const isClosed = !isEngines && (isEnd || lines.includes(`-P ${chain} DROP`));
    const own = inside.filter((rule) => ofIptables(bridges)[kind].includes(rule));
    const isLeft = inside.some((rule) => /^-i ns-\S* -j ACCEPT$/.test(rule));
    return { program: 'iptables', chain, kind, isClosed, own, isLeft };
  });
}
