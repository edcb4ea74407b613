import { hasStartupRules } from '../../domain/orchestration/network/engine-rules.ts';
import { acceptRulesIn } from '../../domain/orchestration/network/forward-chain.ts';
import { Rounds } from '../../lib/async.ts';
import { EngineIptables } from './engine-iptables.ts';
import { proxiedPorts } from './engine-proxies.ts';
import { routingMarks } from '../links/routing.ts';
import type { Firewall, Opening } from '../ports.ts';
import { ifNoRules, type RunProgram } from '../run.ts';

const dnsRule = /^-A INPUT -i (\S+) -p udp .*--dport 53 -j ACCEPT$/;
/** Rules by which the engine publishes a container's port. */
const published = /^-A DOCKER .*! -i \S+ .*-p (\w+) .*-j DNAT --to-destination ([\d.]+):(\d+)$/gm;

// oxlint-disable-next-line regex/linear-time -- nft prints each of the engine's rules on one short line
const publishedByNftables = /iifname != "\S+" .*?(\w+) dport .*dnat to ([\d.]+):(\d+)/g;

const toPorts = '-m conntrack --ctstate DNAT';
const toSubnets = `-m mark --mark ${routingMarks.toContainer}/${routingMarks.toContainer}`;

/**
 * The engine's firewall with any backend: the ports that it publishes, and natswarm's openings in it. An opening is an ACCEPT rule for one
 * bridge, written `KIND BRIDGE`: `names` admits DNS queries, `ports` clients of published ports, `subnets` the network's other subnets.
 */
export class EngineFirewall {
  readonly #run: RunProgram;
  readonly #proxies: typeof proxiedPorts;
  readonly #ipv4: EngineIptables;
  readonly #ipv6: EngineIptables;
  readonly #moves = new Rounds(() => Promise.all([this.#ipv4.moveJump(), this.#ipv6.moveJump()]));
  #usesProxies = false;

  constructor(run: RunProgram, proxies = proxiedPorts) {
    this.#run = run;
    this.#proxies = proxies;
    this.#ipv4 = new EngineIptables(run, 'iptables');
    this.#ipv6 = new EngineIptables(run, 'ip6tables');
  }

  /** Reports whether checks must poll, because no event announces the pending work: restoring rules, or finding a new proxy's port. */
  get needsPolling(): boolean {
    return this.#ipv4.isBroken || this.#ipv6.isBroken || this.#usesProxies;
  }

  /**
   * Repairs the engine's iptables rules, and returns the firewall's state.
   * @param needsIpv6 whether natswarm has rules in ip6tables. Otherwise, a failure there must not hold up the repair for IPv4
   */
  async inspect(needsIpv6 = false): Promise<Firewall> {
    const found = await this.#ipv4.read();
    // Without its iptables rules, the engine either uses the nftables backend or has lost them.
    const ofNftables = hasStartupRules(found) ? undefined : await this.#ofNftables();
    if (ofNftables !== undefined) {
      // the engine has removed its iptables rules itself
      this.#ipv4.forget();
      this.#ipv6.forget();
      this.#usesProxies = false;
      return ofNftables;
    }
    const { filter, nat } = await this.#ipv4.repair(found);
    const ofIpv6 = await this.#ofIpv6().catch((error: unknown) => {
      if (needsIpv6) throw error;
      return {};
    });
    // An engine without this chain does not manage iptables, and publishes ports only through docker-proxy processes.
    this.#usesProxies = !filter.includes('-N DOCKER-USER');
    if (this.#usesProxies) return { published: await this.#proxies(), ...ofIpv6 };
    const open = new Set([...dnsOpenings(filter), ...forwardOpenings(filter, '')]);
    return { open, published: portsIn(nat.join('\n'), published), ...ofIpv6 };
  }

  /**
   * Moves natswarm's jump in the FORWARD chain behind the engine's jump to DOCKER-USER. It does not wait for a check, because traffic may
   * be dropped until then. If the move fails, the next check repeats it and reports the error.
   */
  followUserJump(): void {
    this.#moves.next().catch(() => undefined);
  }

  /** Adds the rules of an opening, or removes them. */
  async setOpening(opening: Opening, isOpen: boolean): Promise<void> {
    const iptables = opening.startsWith('ipv6-') ? this.#ipv6 : this.#ipv4;
    const [kind, bridge] = opening.replace('ipv6-', '').split(' ');
    if (kind === 'names') {
      const command = `${isOpen ? '-I' : '-D'} INPUT -i ${bridge}`;
      await iptables.changeFilter(
        ['udp', 'tcp'].map((protocol) => `${command} -p ${protocol} --dport 53 -j ACCEPT`),
      );
    } else {
      const match = kind === 'ports' ? toPorts : toSubnets;
      await iptables.setAcceptRule(`-o ${bridge} ${match} -j ACCEPT`, isOpen);
    }
  }

  async #ofIpv6(): Promise<Pick<Firewall, 'openInIpv6'>> {
    const { filter } = await this.#ipv6.repair(await this.#ipv6.read());
    if (!filter.includes('-N DOCKER-USER')) return {};
    return { openInIpv6: new Set(forwardOpenings(filter, 'ipv6-')) };
  }

  async #ofNftables(): Promise<Firewall | undefined> {
    const chain = 'ip docker-bridges nat-prerouting-and-output'.split(' ');
    const text = await this.#run(['nft', 'list', 'chain', ...chain]).catch(ifNoRules);
    return text === '' ? undefined : { published: portsIn(text, publishedByNftables) };
  }
}

const dnsOpenings = (filter: readonly string[]): readonly Opening[] =>
  filter
    .flatMap((line) => dnsRule.exec(line)?.[1] ?? [])
    .map((bridge): Opening => `names ${bridge}`);

const forwardOpenings = (filter: readonly string[], prefix: '' | 'ipv6-'): readonly Opening[] =>
  acceptRulesIn(filter).map((rule): Opening => {
    const [, bridge] = rule.split(' ');
    return `${prefix}${rule.includes(toPorts) ? 'ports' : 'subnets'} ${bridge}`;
  });

const portsIn = (text: string, rule: RegExp): readonly string[] =>
  Array.from(
    text.matchAll(rule),
    ([, protocol, address, port]) => `${address} . ${protocol} . ${port}`,
  );
