import { readFileSync } from 'node:fs';
import { follow, runTool } from './run.ts';

/**
 * The kinds of change in this machine's network:
 * - `port`: a bridge's port has changed, as when a container starts.
 * - `flush`: the engine's table or rules that DNS needs are gone, as after `nft flush ruleset`.
 * - `jump`: the jump to DOCKER-USER has moved, as when the engine starts.
 */
export type Change = 'port' | 'flush' | 'jump' | 'other';

export interface MonitorListener {
  readonly onChange: (change: Change) => void;
  /** Called when a monitoring program exits, unless the scope has aborted. */
  readonly onFailure: (error: Error) => void;
}

/** Watches until the scope aborts. The returned function reports whether monitoring is complete, so that no later change is missed. */
export type Monitor = (listener: MonitorListener, scope: AbortSignal) => () => boolean;

/** Output of `nft monitor` that needs no check. */
const harmless = [
  // a check finds only deleted and flushed tables; the chains of services have digits in their names, and change all the time
  /^(?!delete chain |delete rule \w+ natswarm [a-z_]+ )\w+ \w+ \w+ natswarm /,
  // the engine has such a rule for each container
  /^\w+ rule ip6? raw PREROUTING /,
];
const flush = [
  /^delete chain ip filter FORWARD\b/,
  /^delete rule ip (?:natswarm dns_redirect|filter INPUT) /,
];
const jump = /^(?:add|insert) rule ip6? filter FORWARD .*jump DOCKER-USER\b/;

/** Output of `ip monitor` about the engine's devices of containers, and what bridges report when their ports change. */
const port = [
  /^(?:Deleted )?(?:\d+:|inet) veth[0-9a-f]{7}\b/,
  /^\d+: \S+ \S+ mtu \d+ master /,
  / event FEATURE CHANGE /,
];

const matches = (line: string, patterns: readonly RegExp[]): boolean =>
  patterns.some((pattern) => pattern.test(line));

/** Follows changes of devices, routes and nftables. Both `ip` and `nft` print a line about lost events, which counts as a change. */
export const monitorChanges: Monitor = ({ onChange, onFailure }, scope) => {
  // IPv6 addresses and routes are not repaired, and router advertisements renew them often
  const ip = ['ip', '-4', '-oneline', 'monitor', 'link', 'address', 'route', 'rule', 'netconf'];
  const onRules = (line: string): void => {
    if (jump.test(line)) onChange('jump');
    else if (!matches(line, harmless)) onChange(matches(line, flush) ? 'flush' : 'other');
  };
  const pids = [
    follow(ip, (line) => onChange(matches(line, port) ? 'port' : 'other'), onFailure, scope),
    // Never elements: there are several for each service, and nft 1.0.6 crashes or hangs when it prints pairs of ranges.
    follow(['nft', 'monitor', 'rules'], onRules, onFailure, scope),
    follow(['nft', 'monitor', 'chains'], onRules, onFailure, scope),
  ];
  // iptables-legacy reports no changes
  let seesIptables = false;
  runTool(['iptables', '--version']).then(
    (version) => (seesIptables = version.includes('nf_tables')),
    ({ message }: Error) => (seesIptables = message.includes('ENOENT')),
  );
  let isComplete = false;
  return () => (isComplete ||= seesIptables && pids.every(isSubscribed));
};

/** Reports whether a monitor is subscribed, which it does not print. A process's first netlink socket is named after its PID. */
function isSubscribed(pid: number | undefined): boolean {
  try {
    // oxlint-disable-next-line regex/linear-time -- the PID is a number, and the kernel's lines are short
    const socket = new RegExp(`^\\S+ +\\d+ +${pid} +0*[1-9a-f]`, 'm');
    return socket.test(readFileSync('/proc/net/netlink', 'latin1'));
  } catch {
    return false;
  }
}
