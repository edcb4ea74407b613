import { readFileSync } from 'node:fs';
import { follow, run } from './run.ts';

export interface MonitorListener {
  /** @param isFlush whether another program's table was deleted, as by `nft flush ruleset` */
  readonly onChange: (isFlush: boolean) => void;
  /** Not called after the end of the scope. */
  readonly onFailure: (error: Error) => void;
}

/** Watches until the scope ends. The returned function tells whether every change from now on is reported. */
export type Monitor = (listener: MonitorListener, scope: AbortSignal) => () => boolean;

/** Output of `nft monitor` that needs no check: elements, traces, and changes of natswarm's tables short of their deletion. */
const harmless =
  /^(?:\w+ element |trace |# new generation |(?!delete table )\w+ \w+ \w+ natswarm(?: |$))/;
const flush = /^delete table \w+ (?!natswarm(?: |$))/;

/**
 * Follows changes of devices, routes and nftables. Lost events count as a change: nft reports them in its output, and ip prints
 * the events that filled its buffer.
 */
export const monitorChanges: Monitor = ({ onChange, onFailure }, scope) => {
  // IPv6 addresses and routes are not repaired, and router advertisements renew them often
  const ip = ['ip', '-4', '-oneline', 'monitor', 'link', 'address', 'route', 'rule', 'netconf'];
  const onRules = (line: string): void => {
    if (!harmless.test(line)) onChange(flush.test(line));
  };
  const pids = [
    follow(ip, () => onChange(false), onFailure, scope),
    follow(['nft', 'monitor'], onRules, onFailure, scope),
  ];
  // iptables-legacy reports no changes
  let seesIptables = false;
  run(['iptables', '--version']).then(
    (version) => (seesIptables = version.includes('nf_tables')),
    ({ message }: Error) => (seesIptables = message.includes('ENOENT')),
  );
  let isComplete = false;
  return () => (isComplete ||= seesIptables && pids.every(isSubscribed));
};

/** The programs do not print when they are ready. A process's first netlink socket is named by its PID. */
function isSubscribed(pid: number | undefined): boolean {
  try {
    const socket = new RegExp(`^\\S+ +\\d+ +${pid} +0*[1-9a-f]`, 'm');
    return socket.test(readFileSync('/proc/net/netlink', 'latin1'));
  } catch {
    return false;
  }
}
