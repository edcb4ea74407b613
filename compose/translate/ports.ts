import { isIPv4, isIPv6 } from 'node:net';
import { type Fields, withoutEmptyFields, type Note } from './supported-fields.ts';

export interface ComposePort {
  readonly mode?: string;
  readonly host_ip?: string;
  readonly target: number;
  /** A port or a range. */
  readonly published?: string;
  readonly protocol?: string;
}

/** Reports whether the port is published on one address only. */
export const isBound = ({ host_ip: ip = '' }: ComposePort): boolean =>
  !['', '0.0.0.0', '::'].includes(ip);

const keyOf = ({
  mode = 'ingress',
  published = '',
  target,
  protocol = 'tcp',
}: ComposePort): string => `${mode} ${published}:${target}/${protocol}`;

/** Returns the ports in stack file format, and in `bind` their common IPv4 address, if they have one. */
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
  // Without a common address, a port with its own address is dropped: a stack file would open it on all of the node's addresses.
  const published = ports.filter((port) => {
    if (bind !== undefined || !isBound(port)) return true;
    note(
      `ports ${[port.host_ip, port.published, port.target].filter(Boolean).join(':')}`,
      `not published, because ${obstacleOf(port)}`,
    );
    return false;
  });
  // A stack file has no addresses, so a port on both 0.0.0.0 and [::] is listed once.
  const distinct = [...new Map(published.map((port) => [keyOf(port), port])).values()];
  return {
    ports: distinct.length === 0 ? undefined : distinct.map((port) => stackPort(port, note)),
    ...(bind !== undefined && { bind }),
  };
}

/** Returns why a port cannot be published on its address next to the service's other ports, and the remedy. */
function obstacleOf({ host_ip: ip = '', published = '' }: ComposePort): string {
  if (isIPv6(ip))
    return 'the routing mesh cannot bind to an IPv6 address; use the long syntax with "mode: host"';
  if (!/^[1-9]\d*$/.test(published))
    return 'a port with its own address needs a fixed published port; give it a single port number';
  return 'the service also publishes on another address; use a unique published port, or "mode: host"';
}

function stackPort({ mode, target, published = '', protocol }: ComposePort, note: Note): Fields {
  const [first = '', last] = published.split('-');
  if (last !== undefined) note(`ports ${published}:${target}`, `published at ${first}`, 'remark');
  return withoutEmptyFields({
    mode,
    target,
    published: first === '' ? undefined : Number(first),
    protocol,
  });
}
