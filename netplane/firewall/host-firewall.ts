import { challengePort } from '../../domain/model/proxy.ts';
import type { DeviceNames } from '../links/names.ts';
import { heldDns } from '../../domain/network/container-dns.ts';
import { sealedPort } from '../../domain/network/swarm-ports.ts';
import { routingMarks } from '../links/routing.ts';
import { ifNoRules, type RunProgram } from '../run.ts';

/*
 * Every firewall of the machine must accept a packet: the administrator's own, in nftables or iptables, and that of an engine
 * with the nftables backend. In chains that drop packets by default, natswarm inserts rules at the beginning: for DNS queries, ACME challenges,
 * decrypted packets from the WireGuard tunnel, packets within the cluster's networks, and connections to published ports. An engine with iptables has its own chains for
 * that (engine-firewall.ts).
 */

/** A chain that the networks' packets pass. */
interface Gate {
  readonly program: 'nft' | 'iptables';
  /** In that program's syntax. */
  readonly chain: string;
  readonly kind: 'input' | 'forward' | 'engine';
  /** The rules that it needs from natswarm; none unless it drops packets by default. */
  readonly wanted: readonly string[];
  /** natswarm's rules in it, in the form that removes them. */
  readonly own: readonly string[];
  /** Whether another program's rule accepts all packets of the networks. */
  readonly isLeft: boolean;
}

export interface Devices extends Pick<DeviceNames, 'bridges' | 'tunnel'> {
  readonly hasHeldDns?: boolean;
}

const mark = 'comment "natswarm"';
const ways = ['iifname', 'oifname'] as const;
const { toContainer } = routingMarks;
const ofNftables = ({
  bridges,
  tunnel,
  hasHeldDns,
}: Devices): Readonly<Record<Gate['kind'], readonly string[]>> => {
  const translated = ways.map((way) => `${way} "${bridges}" ct status dnat accept`);
  return {
    input: [
      `iifname "${bridges}" meta l4proto { tcp, udp } th dport 53 accept`,
      `iifname "${tunnel}" udp dport ${sealedPort} accept`,
      `iifname "${bridges}" tcp dport ${challengePort} accept`,
      ...(hasHeldDns
        ? [
            `iifname "${bridges}" ip daddr ${heldDns.address} meta l4proto { tcp, udp } th dport ${heldDns.port} accept`,
          ]
        : []),
    ],
    forward: [`iifname "${bridges}" oifname "${bridges}" accept`, ...translated],
    // the engine decides which networks reach each other, but not which subnets of one network
    engine: [...translated, `meta mark & ${toContainer} == ${toContainer} accept`],
  };
};
/** Unlike ARP, it passes input chains. Without it, containers do not find their IPv6 gateway, which has the virtual IPs. */
const neighborDiscovery = ({ bridges }: Devices): string =>
  `iifname "${bridges}" icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept`;
/** Input rules that are needed with every engine. */
const toDaemon = ({ bridges, tunnel }: Devices): readonly string[] => [
  `-i ${tunnel} -p udp -m udp --dport ${sealedPort} -j ACCEPT`,
  `-i ${bridges.replace('*', '+')} -p tcp -m tcp --dport ${challengePort} -j ACCEPT`,
];
/** These are added to any INPUT chain, like the rules for port 53 beside an engine: a chain may drop packets in ways that are not recognized. */
const toHeldDns = ({ bridges, hasHeldDns }: Devices): readonly string[] =>
  (hasHeldDns ? ['udp', 'tcp'] : []).map(
    (name) =>
      `-d ${heldDns.address}/32 -i ${bridges.replace('*', '+')} -p ${name} -m ${name} --dport ${heldDns.port} -j ACCEPT`,
  );
function ofIptables(devices: Devices): Readonly<Record<Gate['kind'], readonly string[]>> {
  const all = devices.bridges.replace('*', '+');
  return {
    input: [
      ...['udp', 'tcp'].map((name) => `-i ${all} -p ${name} -m ${name} --dport 53 -j ACCEPT`),
      ...toDaemon(devices),
    ],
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

  /** Rejects with the first error, after all chains were changed. */
  async acceptPackets(devices: Devices): Promise<void> {
    const complaints: unknown[] = [];
    for (const gate of await this.#gates(devices))
      await this.#update(gate).catch((error: unknown) => complaints.push(error));
    if (complaints.length > 0) throw complaints[0];
  }

  /** Chains that block containers' connections to other networks. */
  async closedTo(devices: Devices): Promise<readonly string[]> {
    const gates = await this.#gates(devices);
    return gates.flatMap(({ program, chain, kind, wanted, isLeft }) =>
      kind === 'forward' && wanted.length > 0 && !isLeft ? [`${program} ${chain}`] : [],
    );
  }

  /** Removes natswarm's rules from these firewalls. */
  async withdraw(devices: Devices): Promise<void> {
    for (const gate of await this.#gates(devices)) await this.#leave(gate);
  }

  /** Input chains that lack natswarm's rules. */
  async blocking(devices: Devices): Promise<readonly string[]> {
    return (await this.#gates(devices))
      .filter(({ kind, own, wanted }) => kind === 'input' && own.length < wanted.length)
      .map(({ program, chain }) => `${program} ${chain}`);
  }

  /** An earlier version may have left fewer rules. The new ones are added first, so that no packet is lost. */
  async #update(gate: Gate): Promise<void> {
    const { program, chain, own, wanted } = gate;
    if (own.length === wanted.length) return;
    if (program === 'iptables')
      for (const rule of wanted)
        await this.#run(['iptables', '--wait', '-I', chain, ...rule.split(' ')]);
    else if (wanted.length > 0)
      await this.#run(
        ['nft', '-f', '-'],
        wanted
          .map(
            (rule) => `insert rule ${chain} ${rule} ${mark}
`,
          )
          .join(''),
      );
    await this.#leave(gate);
  }

  async #leave({ program, chain, own }: Gate): Promise<void> {
    for (const rule of own)
      if (program === 'iptables')
        await this.#run(['iptables', '--wait', '-D', chain, ...rule.split(' ')]);
      else await this.#run(['nft', 'delete', 'rule', ...chain.split(' '), 'handle', rule]);
  }

  async #gates(devices: Devices): Promise<readonly Gate[]> {
    const [nftables, iptables] = await Promise.all([
      this.#run(['nft', '--terse', '--handle', 'list', 'ruleset']),
      this.#run(['iptables', '--wait', '-S']).catch(ifNoRules),
    ]);
    // iptables cannot read its chains if nftables rules are added to them
    const isOfIptables = (chain: string): boolean =>
      iptables !== '' && /^ip filter [A-Z]+$/.test(chain);
    return [
      ...gatesIn(nftables, devices).filter(({ chain }) => !isOfIptables(chain)),
      ...iptablesGates(iptables, devices),
    ];
  }
}

/** Of a list of nftables. */
function gatesIn(ruleset: string, devices: Devices): readonly Gate[] {
  const tables = ruleset.matchAll(/^table ((?:ip|inet) (?!natswarm )\S+) \{.*\n([^]*?)^\}/gm);
  return Array.from(tables, ([, table = '', chains = '']) =>
    Array.from(chains.matchAll(/^\tchain (\S+) \{.*\n([^]*?)^\t\}/gm), ([, name = '', body = '']) =>
      gateOf(`${table} ${name}`, body.trim().split(/\n\t*/), devices),
    ),
  ).flat(2);
}

function gateOf(chain: string, lines: readonly string[], devices: Devices): readonly Gate[] {
  const [head = ''] = lines;
  const [, hook, policy] = /^type filter hook (input|forward) .*policy (\w+);/.exec(head) ?? [];
  const ofEngine = 'ip docker-bridges ';
  const isIntoBridge = chain.startsWith(
    `${ofEngine}filter-forward-in__${devices.bridges.replace('*', '')}`,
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
  const ofIpv6 = kind === 'input' && chain.startsWith('inet ') ? [neighborDiscovery(devices)] : [];
  const wanted = isClosed ? [...ofNftables(devices)[kind], ...ofIpv6] : [];
  return [{ program: 'nft', chain, kind, wanted, own, isLeft }];
}

/** @param list what `iptables -S` prints */
function iptablesGates(list: string, devices: Devices): readonly Gate[] {
  const lines = list.split('\n');
  // Engine 28.0.0 has no DOCKER-FORWARD chain
  const isEngines = ['DOCKER-FORWARD', 'DOCKER-ISOLATION-STAGE-1'].some((chain) =>
    lines.includes(`-A FORWARD -j ${chain}`),
  );
  return (['input', 'forward'] as const).map((kind) => {
    const chain = kind.toUpperCase();
    const head = `-A ${chain} `;
    const inside = lines.flatMap((line) => (line.startsWith(head) ? line.slice(head.length) : []));
    const isEnd = /^-j (DROP|REJECT)\b/.test(inside.at(-1) ?? '');
    const isClosed = isEnd || lines.includes(`-P ${chain} DROP`);
    const besideEngine = kind === 'input' ? toDaemon(devices) : [];
    const ifClosed = isEngines ? besideEngine : ofIptables(devices)[kind];
    const ofDns = kind === 'input' ? toHeldDns(devices) : [];
    const wanted = [...(isClosed ? ifClosed : []), ...(isClosed || isEngines ? ofDns : [])];
    const own = inside.filter((rule) => [...ofIptables(devices)[kind], ...ofDns].includes(rule));
    const isLeft = inside.some((rule) => /^-i ns-\S* -j ACCEPT$/.test(rule));
    return { program: 'iptables', chain, kind, wanted, own, isLeft };
  });
}
