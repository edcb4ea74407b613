/** Lets a proxy's connection attempts wait for a task, for the routes on which Traefik must not retry. */
import { runIn } from './run-in.ts';

/** Returns rules that drop the backends' connection refusals (resets with sequence number 0), so that the kernel keeps retrying. */
function rulesFor(backends: readonly string[]): string {
  const addressesAndPorts = backends.map((one) => one.replace(':', ' . ')).join(', ');
  const dropRefusals = `tcp flags & rst != 0 tcp sequence 0 ip saddr . tcp sport { ${addressesAndPorts} } drop`;
  return `
table ip held
flush table ip held
table ip held {
  chain refusals {
    type filter hook input priority filter; policy accept;
    ${backends.length > 0 ? dropRefusals : ''}
  }
}`;
}

/** Makes connection attempts to these backends (`ADDRESS:PORT`) wait instead of failing. The list replaces that of the last call. */
export async function holdConnectionsIn(
  namespace: string,
  backends: readonly string[],
): Promise<void> {
  await runIn(namespace, ['nft', '-f', '-'], rulesFor(backends));
  // Retry once per second. Before Linux 6.5 this setting is missing, and the pauses double.
  const linearRetries = ['sysctl', '-qw', 'net.ipv4.tcp_syn_linear_timeouts=127'];
  if (backends.length > 0) await runIn(namespace, linearRetries).catch(() => undefined);
}
