import { isIPv4 } from 'node:net';
import { type Fields, filledOnly, type Note } from './kept-fields.ts';

export interface ComposePort {
  readonly mode?: string;
  readonly host_ip?: string;
  readonly target: number;
  /** A port or a range. */
  readonly published?: string;
  readonly protocol?: string;
}

/** Whether the port is published on one address only. */
export const isBound = ({ host_ip: ip = '' }: ComposePort): boolean =>
  !['', '0.0.0.0', '::'].includes(ip);

/** The ports in the form of stack files, and the only address at which nodes publish them. */
export function portsOf(
  ports: readonly ComposePort[] = [],
  note: Note,
): { readonly ports: readonly Fields[] | undefined; readonly bind?: string } {
  const addresses = new Set(
    // the address applies to the routing mesh, so a host-mode port without one does not count
    ports
      .filter((port) => port.mode !== 'host' || isBound(port))
      .map((port) => (isBound(port) ? port.host_ip : '')),
  );
  const [address = ''] = addresses;
  const bind = addresses.size === 1 && isIPv4(address) ? address : undefined;
  // a port that is meant for one address must not be open at all of them
  const published = ports.filter((port) => {
    if (bind !== undefined || !isBound(port)) return true;
    note(
      `ports ${port.host_ip}:${port.target}`,
      'not published, because all ports of a service must use the same IPv4 address; use natswarm port-forward to reach it',
    );
    return false;
  });
  return {
    ports: published.length === 0 ? undefined : published.map((port) => stackPort(port, note)),
    ...(bind !== undefined && { bind }),
  };
}

function stackPort({ mode, target, published = '', protocol }: ComposePort, note: Note): Fields {
  const [first = '', last] = published.split('-');
  if (last !== undefined) note(`ports ${published}:${target}`, `published at ${first}`);
  return filledOnly({
    mode,
    target,
    published: first === '' ? undefined : Number(first),
    protocol,
  });
}
