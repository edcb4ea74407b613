import { limits } from '../domain/common/limits.ts';
import { shortenedInTests } from '../domain/common/test-waits.ts';
import type { Report } from '../lib/report.ts';

/** Remedies for the operator, by the pattern of an error message. */
const advice: readonly (readonly [words: RegExp, todo: string])[] = [
  [/nft ENOENT/, 'install nftables'],
  [/conntrack ENOENT/, 'install conntrack: connections to lost tasks hang without it'],
  [/(?:ip|bridge|ss) ENOENT/, 'install iproute2'],
  [/iptables(?:-restore)? ENOENT/, 'install iptables, as the engine needs it'],
  [
    /inet firewalld[^]*not permitted|not permitted[^]*inet firewalld/,
    'firewalld does not let other programs change its rules: firewall-cmd --permanent --zone=trusted --add-interface=ns-+ --add-interface=nsw0, and firewall-cmd --reload',
  ],
  [/Operation not permitted/, 'run natswarm as root, with CAP_NET_ADMIN'],
  [/Unknown device type/, 'load the kernel module vxlan, or use a kernel with CONFIG_VXLAN'],
  [
    /br_netfilter/,
    'load the kernel module br_netfilter, or use a kernel with CONFIG_BRIDGE_NETFILTER',
  ],
  [
    /instead of the client/,
    'load the kernel module nf_tables_bridge, or use a kernel with CONFIG_NF_TABLES_BRIDGE',
  ],
  [
    /do not wake services/,
    'check that `setpriv --pdeathsig KILL nft monitor trace` runs; natswarm starts it again',
  ],
  [
    /Could not process rule/,
    'use a kernel with nf_tables, its NAT, numgen and fib (CONFIG_NFT_NAT, CONFIG_NFT_NUMGEN, CONFIG_NFT_FIB_IPV4)',
  ],
  [/nft: [^]*Error: (syntax|datatype|can not use)/, 'install nftables 1.0.2 or a newer one'],
  [
    /EADDRINUSE.*:53/,
    'stop the program that listens on port 53 on all addresses, or bind it to a specific address',
  ],
  [
    /No chain\/target\/match/,
    'another program has removed the engine’s firewall rules: restart the engine (with live-restore, containers keep running)',
  ],
  [
    /[Pp]ool overlaps/,
    'this machine uses these addresses already: remove that network, or choose another subnet for the cluster’s',
  ],
];

/** Returns the remedy for an error message, or undefined if none is known. */
export const todoFor = (reason: string): string | undefined =>
  advice.find(([pattern]) => pattern.test(reason))?.[1];

/** The parts whose problems a check of the networks cannot repair, so they do not make checks more frequent. */
const unrepairableParts = new Set([
  'clients',
  'connections',
  'encryption key',
  'key file',
  'probes',
  'tunnel output',
]);

/** How long a failure must last before it is reported to the swarm. */
const failingMs = shortenedInTests(60_000);

/**
 * Logs each problem once, until it changes or ends. A problem is identified by `of`, the name of the affected part. `report` only logs
 * it. `fail` also counts it as a "failure", which is shown to the swarm if it lasts. `resolve` ends either kind.
 */
export class Problems {
  readonly #report: Report;
  /** The logged message of each open problem, by the affected part. */
  readonly #reported = new Map<string, string>();
  /** When each failure began, the oldest first. */
  readonly #failedAt = new Map<string, number>();

  constructor(report: Report) {
    this.#report = report;
  }

  /** Whether there is a problem that another check of the networks might repair. */
  get needsCheck(): boolean {
    return [...this.#reported.keys()].some((of) => !unrepairableParts.has(of));
  }

  /** Returns the oldest failure, if it has lasted long enough to need an operator. */
  get lastingFailure(): { readonly of: string; readonly reason: string } | undefined {
    const [oldest] = this.#failedAt;
    if (oldest === undefined) return undefined;
    const [of, failedAt] = oldest;
    if (performance.now() - failedAt < failingMs) return undefined;
    const reported = this.#reported.get(of) ?? '';
    const todo = todoFor(reported);
    // Truncate the reason, so that the remedy fits after it.
    const reason = reported.slice(0, limits.networkErrorLengthMax / 2);
    return { of, reason: todo && !reason.includes(todo) ? `${reason} (${todo})` : reason };
  }

  /** Reports that devices, peers or rules could not be set up. Unlike other problems, that breaks traffic. */
  fail(of: string, error: unknown): void {
    if (!this.#failedAt.has(of)) this.#failedAt.set(of, performance.now());
    this.report(of, error);
  }

  /** Logs a problem unless it is unchanged. `of` names the affected part: a network's ID, or a part of this machine. */
  report(of: string, error: unknown): void {
    const reason = error instanceof Error ? error.message : String(error);
    if (this.#reported.get(of) === reason) return;
    this.#reported.set(of, reason);
    const todo = todoFor(reason);
    this.#report('network_trouble', { of, reason, ...(todo !== undefined && { todo }) }, 'warn');
  }

  /** Resolves with the result of `work`. If that rejects, it reports a failure and resolves with false. */
  guard(of: string, work: Promise<boolean>): Promise<boolean> {
    return work.catch((error: unknown) => {
      this.fail(of, error);
      return false;
    });
  }

  resolve(of: string): void {
    this.#failedAt.delete(of);
    if (this.#reported.delete(of)) this.#report('network_mended', { of });
  }
}
