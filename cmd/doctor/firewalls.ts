// Finds the chains of the host's firewalls that drop the swarm's packets by default, and names the rules that they lack.
// A `Gate` is a firewall chain that the swarm's packets pass through. It has three lists of rules: `wanted` are the rules that natswarm
// needs in the chain, `own` are the rules that natswarm has added, and `others` are the rules that natswarm has not added.
// "Clients" are outside machines that connect to published ports. In a finding, `said` is the message and `todo` is the remedy.
import type { Finding } from '../../domain/model/finding.ts';
import { sealedPort } from '../../domain/orchestration/network/swarm-ports.ts';
import { shellQuoted, shellWords } from '../../domain/common/shell.ts';
import { type Gate, HostFirewall } from '../../netplane/firewall/host-firewall.ts';
import { clientsRule } from '../../netplane/firewall/host-rules.ts';
import { DeviceNames } from '../../netplane/links/names.ts';
import { ifNoRules, type RunProgram } from '../../netplane/run.ts';

/** The names of natswarm's network interfaces, which start with `ns`. */
const names = new DeviceNames('ns');
const check = { id: 'other-firewalls', of: 'other firewalls' };

/** Checks the host's firewalls for blocked tunnel, outbound and published-port traffic. `devices` lists the network interfaces. */
export async function firewallFindings(
  run: RunProgram,
  devices: readonly string[],
): Promise<readonly Finding[]> {
  const gates = (await new HostFirewall(run).gates(names)).filter((gate) => gate.dropsByDefault);
  const tunnelBlockers = devices.includes(names.tunnel) ? gates.filter(blocksTunnel) : [];
  const clientBlockers = gates.filter(blocksClients);
  const hasPorts = clientBlockers.length > 0 && (await publishesPorts(run));
  return [
    ...(tunnelBlockers.length > 0 ? tunnelBlockers.map(tunnelFinding) : [outboundFinding(gates)]),
    ...clientBlockers.map((gate) => clientsFinding(gate, hasPorts)),
  ];
}

const nameOf = ({ program, chain }: Gate): string => `${program} ${chain}`;

/** Reports whether a chain blocks the encrypted tunnel: natswarm could not add its rules, and the administrator added none either. */
function blocksTunnel({ kind, own, wanted, others }: Gate): boolean {
  if (kind !== 'input' && kind !== 'output') return false;
  const words = others.flatMap((rule) => rule.split(/\W/));
  return (
    own.length < wanted.length && !words.includes(names.tunnel) && !words.includes(`${sealedPort}`)
  );
}

function tunnelFinding(gate: Gate): Finding {
  const remedy =
    gate.kind === 'input'
      ? `allow ${sealedPort}/udp on the interface ${names.tunnel}: iifname "${names.tunnel}" udp dport ${sealedPort} accept`
      : `allow outgoing packets on the interface ${names.tunnel}: oifname "${names.tunnel}" accept`;
  return {
    ...check,
    verdict: 'bad',
    said: `${nameOf(gate)}: drops encrypted network traffic`,
    todo: `${remedy}. If a program such as firewalld owns the table, use that program; natswarm's log says why it could not add the rule`,
  };
}

/** Warns about chains that drop containers' outbound traffic. natswarm does not open them; that is the administrator's decision. */
function outboundFinding(gates: readonly Gate[]): Finding {
  const acceptsAll = /^(?:iifname "ns-\S*" (?:counter .*)?accept|-i ns-\S* -j ACCEPT$)/;
  const closed = gates.filter(
    ({ kind, wanted, others }) =>
      kind === 'forward' && wanted.length > 0 && !others.some((rule) => acceptsAll.test(rule)),
  );
  if (closed.length === 0) return { ...check, verdict: 'ok', said: 'container traffic is allowed' };
  const said = `${closed.map(nameOf).join(', ')}: drops container traffic to other networks and the Internet`;
  const todo = `accept it there: iifname "${names.bridges}" accept (iptables: -i ns-+ -j ACCEPT)`;
  return { ...check, verdict: 'warning', said, todo };
}

/** Reports whether an nftables forward chain has no rule that admits outside clients to published ports. */
const blocksClients = ({ program, kind, others }: Gate): boolean =>
  program === 'nft' && kind === 'forward' && !others.some(admitsClients);

/** Returns a rule without its comment, counter and log statement if it accepts new connections from outside, and otherwise undefined. */
function acceptedBy(rule: string): string | undefined {
  const bare = rule
    .replace(/ comment ".*/, '')
    .replace(/counter packets \d+ bytes \d+ /, '')
    .replace(/\blog .*?(?=accept$)/, '');
  const isForReplies = /ct direction reply|ct state (?!.*\bnew\b)/.test(bare);
  const isForContainers = /iifname "(?:ns-|docker0")/.test(bare);
  return bare.endsWith('accept') && !isForReplies && !isForContainers ? bare : undefined;
}

/**
 * Reports whether a rule admits outside clients to published ports. A rule that names natswarm's bridges counts even if it admits only
 * some clients or ports, because its author has decided who may connect.
 */
function admitsClients(rule: string): boolean {
  const namesBridges = /oifname (?:\{[^}]*)?"ns-/;
  const acceptsAllTranslated = /^(?:iif(?:name)? \S+ )?(?:ct state \S+ )?ct status dnat accept$/;
  return [namesBridges, acceptsAllTranslated].some((one) => one.test(acceptedBy(rule) ?? ''));
}

/** Reports whether a rule admits every client to certain destinations, which may be the published ports. */
const mayAdmitClients = (rule: string): boolean =>
  /^(?!.*\b(?:saddr|oif|oifname)\b).*\b(?:dport|proto-dst|daddr|dnat)\b/.test(
    acceptedBy(rule) ?? '',
  );

/** Reports whether this node forwards a port to a container on an overlay network, other than at a loopback address. */
async function publishesPorts(run: RunProgram): Promise<boolean> {
  const table = await run(['nft', 'list', 'table', 'ip', 'natswarm']).catch(ifNoRules);
  // Matches the sets and maps of natswarm's table that list published ports.
  const portBlockPattern = /^(?:set published_by_engine|map (?:tcp|udp|sctp)_(?:services|at_\w+)) /;
  return table
    .split(/\n\t(?=\w)/)
    .filter((block) => portBlockPattern.test(block))
    .flatMap((block) => block.split('elements = {')[1]?.split(',') ?? [])
    .some((element) => !element.trim().startsWith('127.'));
}

/** Reports a chain that blocks clients. It is only a warning if this node publishes no port, or if some rule may admit the clients. */
function clientsFinding(gate: Gate, hasPorts: boolean): Finding {
  const said = `${nameOf(gate)}: drops connections from outside to published ports, except those that its own rules accept`;
  return {
    id: 'published-ports',
    of: 'published ports',
    verdict: hasPorts && !gate.others.some(mayAdmitClients) ? 'bad' : 'warning',
    said: hasPorts ? said : `${said}; this node publishes none yet`,
    todo: `to admit all clients, run: nft insert rule ${shellWords(gate.chain.split(' '))} ${shellQuoted(clientsRule(names))}. To admit only some, put "ip saddr ADDRESS" at the start of that rule. Save it in the firewall's configuration too. See docs/network.md#firewall-rules`,
  };
}
