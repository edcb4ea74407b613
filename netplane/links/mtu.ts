import { readFile, readlink } from 'node:fs/promises';
import { ipv4Block, ipv4Number, isIn } from '../../domain/common/ipv4.ts';
import type { NetworkRow } from '../../domain/model/network-rows.ts';
import {
  mtuMin,
  tunnelOverheadBytes,
  vxlanOverheadBytes,
} from '../../domain/orchestration/network/encryption.ts';
import { Queue } from '../../lib/async.ts';
import { launchersMax } from '../launcher.ts';
import type { NetworkDevice, PortMtu } from '../ports.ts';
import type { RunProgram } from '../run.ts';
import type { LocalOverlay } from './overlay.ts';

/** The MTU that is assumed for the path between nodes. Interfaces with jumbo frames often lead to paths without them. */
export const ethernetMtu = 1_500;

const encryptedOverheadBytes = vxlanOverheadBytes.ipv4 + tunnelOverheadBytes;

type SizedNetwork = Pick<NetworkRow, 'mtu' | 'isEncrypted'>;
type Uplink = Pick<NetworkDevice, 'mtu'> | undefined;

/**
 * Returns the MTU of the path below the tunnel. It exceeds Ethernet's only for a network whose explicit MTU needs that, because
 * WireGuard pads packets up to its device's MTU, which would make full ones too large for an ordinary path.
 */
export function mtuBelowTunnel(uplink: Uplink, networks: readonly SizedNetwork[]): number {
  const needed = networks.map(({ mtu = 0, isEncrypted }) =>
    isEncrypted ? mtu + encryptedOverheadBytes : 0,
  );
  return Math.min(uplink?.mtu ?? ethernetMtu, Math.max(ethernetMtu, ...needed));
}

/** Returns the MTU of a network's containers: the explicit one, or the largest that reaches another node in one piece. */
export function containerMtu(
  network: SizedNetwork,
  uplink: Uplink,
  { hasIpv6, isOverIpv6 }: { readonly hasIpv6: boolean; readonly isOverIpv6: boolean },
): number {
  if (!network.isEncrypted && network.mtu !== undefined) return network.mtu;
  const fitting = network.isEncrypted
    ? mtuBelowTunnel(uplink, [network]) - encryptedOverheadBytes
    : Math.min(uplink?.mtu ?? ethernetMtu, ethernetMtu) -
      vxlanOverheadBytes[isOverIpv6 ? 'ipv6' : 'ipv4'];
  // A device whose MTU is below IPv6's minimum loses IPv6 for good. So the MTU is never lower, even if packets must then be fragmented.
  return Math.min(network.mtu ?? Infinity, Math.max(fitting, hasIpv6 ? mtuMin.ipv6 : 0));
}

/*
 * The engine gives each container the MTU with which its network was created. That is wrong after the uplink's MTU has changed, and
 * after encryption was turned on or off. A device with a smaller MTU than its peers drops their largest packets.
 */

/** Returns the bridge ports of the containers whose MTU is not their network's. */
export const portsToResize = (
  { bridge, vxlan, subnet, mtu }: LocalOverlay,
  links: ReadonlyMap<string, NetworkDevice>,
): readonly PortMtu[] =>
  [...links.values()]
    .filter((link) => link.bridge === bridge && link.name !== vxlan && link.mtu !== mtu)
    .map(({ name, index }) => ({ name, index, subnet, mtu }));

/** The used part of `ip -json address show`. */
interface ContainerLink {
  readonly ifname: string;
  /** Index of the other end of a veth pair. */
  readonly link_index?: number;
  readonly addr_info?: readonly { readonly local?: string }[];
}

/** Reports whether a container's interface is the other end of this bridge port: it names the port's index, and is in its subnet. */
function leadsTo({ link_index: peer, addr_info: own = [] }: ContainerLink, port: PortMtu): boolean {
  const range = peer === port.index ? ipv4Block(port.subnet) : undefined;
  return range !== undefined && own.some(({ local = '' }) => isIn(range, ipv4Number(local) ?? -1));
}

/**
 * Returns the files at which the engine has mounted its containers' network namespaces. Under systemd, the daemon has its own mounts,
 * which lack these files unless /run is a shared mount. So the mounts of PID 1 are read, if PID 1 is in the daemon's network namespace.
 */
async function containerNamespaces(): Promise<ReadonlySet<string>> {
  const networkOf = (pid: string): Promise<string> =>
    readlink(`/proc/${pid}/ns/net`).catch(() => pid);
  const pid = (await networkOf('1')) === (await networkOf('self')) ? '1' : 'self';
  const mounts = await readFile(`/proc/${pid}/mounts`, 'utf8');
  const files = mounts.match(/(?<=^nsfs )\S+\/netns\/[0-9a-f]{12}(?= )/gm) ?? [];
  if (files.length === 0)
    throw new Error(
      "cannot set the MTU of containers: the engine's /run/docker/netns is not visible",
    );
  return new Set(files.map((file) => `/proc/${pid}/root${file}`));
}

/** Sets the MTU on both ends of these ports. The host's end comes last, so a container that is still starting is found again later. */
export async function resizePorts(run: RunProgram, ports: readonly PortMtu[]): Promise<void> {
  if (ports.length === 0) return;
  const resizeIn = async (namespace: string): Promise<void> => {
    const inside = ['nsenter', `--net=${namespace}`, 'ip'] as const;
    const links = JSON.parse(await run([...inside, '-json', 'address', 'show'])) as ContainerLink[];
    const pairs = links.flatMap((link) =>
      ports.filter((port) => leadsTo(link, port)).map((port) => ({ ...port, inner: link.ifname })),
    );
    for (const { name, inner, mtu } of pairs) {
      await run([...inside, 'link', 'set', 'dev', inner, 'mtu', String(mtu)]);
      await run(['ip', 'link', 'set', 'dev', name, 'mtu', String(mtu)]);
    }
  };
  const turns = new Queue(launchersMax);
  const namespaces = [...(await containerNamespaces())];
  // a container may exit meanwhile
  await Promise.allSettled(namespaces.map((namespace) => turns.run(() => resizeIn(namespace))));
}
