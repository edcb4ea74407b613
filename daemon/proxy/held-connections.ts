/** Lets a proxy's connection attempts wait for a task, for the routes on which Traefik must not retry. */
import { runIn } from './run-in.ts';

/** The refusal of a connection attempt has the sequence number 0. Without it, the kernel repeats the attempt. */
const rulesFor = (backends: readonly string[]): string => `
table ip held
flush table ip held
table ip held {
  chain refusals {
    type filter hook input priority filter; policy accept;
    ${backends.length > 0 ? `tcp flags & rst != 0 tcp sequence 0 ip saddr . tcp sport { ${backends.map((one) => one.replace(':', ' . ')).join(', ')} } drop` : ''}
  }
}`;

/** @param backends `ADDRESS:PORT`; they replace those of the last call */
export async function holdIn(namespace: string, backends: readonly string[]): Promise<void> {
  await runIn(namespace, ['nft', '-f', '-'], rulesFor(backends));
  // one attempt a second; before Linux 6.5, the pauses double
  const evenly = ['sysctl', '-qw', 'net.ipv4.tcp_syn_linear_timeouts=127'];
  if (backends.length > 0) await runIn(namespace, evenly).catch(() => undefined);
}
