import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';

const proxy =
  /docker-proxy\0[^]*-proto\0(tcp|udp|sctp)\0[^]*-container-ip\0([\d.]+)\0-container-port\0(\d+)\0/;

/** Returns the docker-proxy processes' targets, as `ADDRESS . PROTOCOL . PORT`. An engine without a firewall publishes ports by them. */
export async function proxiedPorts(dir = '/proc'): Promise<readonly string[]> {
  const processes = (await readdir(dir)).filter((name) => /^\d+$/.test(name));
  const found = await Promise.all(processes.map((name) => portsOf(join(dir, name))));
  return found.flat();
}

/** Returns a process's target if it is a docker-proxy. It ignores processes that have exited, and same-named ones of other users. */
async function portsOf(entry: string): Promise<readonly string[]> {
  const line = await readFile(join(entry, 'cmdline'), 'latin1').catch(() => '');
  const [, protocol, address, port] = proxy.exec(line) ?? [];
  if (port === undefined) return [];
  const owner = await stat(entry).catch(() => undefined);
  return owner?.uid === process.getuid?.() ? [`${address} . ${protocol} . ${port}`] : [];
}
