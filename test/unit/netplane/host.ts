import type { StandInNetwork, StandInNetworks } from '../../../actors/agent/ports/networks.ts';
import type { StoredTunnelKeys, TunnelKeyStore } from '../../../netplane/links/tunnel-keys.ts';
import type { Machine, NetworkDevice } from '../../../netplane/ports.ts';

export function keysInMemory(): TunnelKeyStore {
  let stored: StoredTunnelKeys | undefined;
  return {
    read: () => stored,
    write: (keys) => void (stored = keys),
    remove: () => void (stored = undefined),
  };
}

/** An engine and a machine with as much of networks as is looked at here. */
export class Host {
  readonly #links = new Map<string, NetworkDevice>();
  readonly networks = new Map<string, StandInNetwork>();
  /** Answers when the engine may go on with the removal of a network. */
  mayRemove: () => Promise<void> = () => Promise.resolve();

  readonly engine: StandInNetworks = {
    list: () => Promise.resolve([...this.networks.values()]),
    create: (network) => {
      this.networks.set(network.id, network);
      this.#set(network.bridge, { mtu: network.mtu });
      return Promise.resolve();
    },
    remove: async (id) => {
      const network = this.networks.get(id);
      await this.mayRemove();
      this.networks.delete(id);
      if (network !== undefined) this.#links.delete(network.bridge);
      return true;
    },
  };

  readonly machine: Machine = {
    links: () => Promise.resolve(new Map(this.#links)),
    uplink: () => undefined,
    peers: () => Promise.resolve(new Map()),
    ip: (lines) => Promise.resolve(lines.forEach((line) => this.#ip(line))),
    bridge: () => Promise.resolve(),
    nft: () => Promise.resolve(),
    tables: () => Promise.resolve(['ip', 'bridge']),
    conntrack: () => Promise.resolve(),
    connections: () => Promise.resolve({ text: '', retentionS: 120 }),
    arrivals: () => () => undefined,
    monitor: () => () => true,
    listeners: () => Promise.resolve([]),
    routes: () =>
      Promise.resolve([
        { to: '10.0.1.0/24', device: 'br-compose' },
        { to: '10.0.2.0/24', device: 'ns-net' },
      ]),
    routing: () => Promise.resolve({ rules: [], routes: new Map() }),
    firewall: () => Promise.resolve({ published: [] }),
    open: () => Promise.resolve(),
    close: () => Promise.resolve(),
    acceptPackets: () => Promise.resolve(),
    withdraw: () => Promise.resolve(),
    routeLoopback: () => Promise.resolve(),
    hairpin: () => Promise.resolve(true),
    resize: () => Promise.resolve(),
    probeTunnel: () => Promise.resolve('responded'),
    openEcho: () =>
      Promise.resolve({ probe: () => Promise.resolve('responded'), close: () => undefined }),
    loosen: () => Promise.resolve(),
    filterBridges: () => Promise.resolve(),
  };

  #set(name: string, fields: Partial<NetworkDevice>): void {
    const known = this.#links.get(name) ?? {
      name,
      index: this.#links.size + 1,
      mac: '',
      mtu: 1_500,
      isHairpin: false,
      isFiltered: true,
      isLoose: true,
      addresses: [],
    };
    this.#links.set(name, { ...known, ...fields });
  }

  #ip(line: string): void {
    const vxlan = /^link add (\S+) .*type vxlan id (\d+) dstport (\d+)/.exec(line);
    if (vxlan !== null)
      this.#set(vxlan[1] as string, { vxlan: { vni: Number(vxlan[2]), port: Number(vxlan[3]) } });
    const [, name = '', bridge = ''] = /^link set dev (\S+) master (\S+)/.exec(line) ?? [];
    if (name !== '') this.#set(name, { bridge });
    const [, gone = ''] = /^link del dev (\S+)/.exec(line) ?? [];
    this.#links.delete(gone);
  }
}
