/** The kernel's limit for names of devices, characters. */
const deviceNameMax = 15;

/** Names of this machine's devices for the cluster's networks, by network ID. */
export class DeviceNames {
  readonly #prefix: string;

  /** Creates the names. `prefix` should have about two characters, because the rest of a name is taken from the network's ID. */
  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  get tunnel(): string {
    return `${this.#prefix}w0`;
  }

  /** Returns an nftables wildcard for all bridges. */
  get bridges(): string {
    return `${this.#prefix}-*`;
  }

  /** Returns the name of the bridge for a network's local containers. */
  bridge(networkId: string): string {
    return `${this.#prefix}-${networkId}`.slice(0, deviceNameMax);
  }

  /** Returns the name of a network's VXLAN device, the port of its bridge that leads to the other nodes. */
  vxlan(networkId: string): string {
    return `${this.#prefix}x${networkId}`.slice(0, deviceNameMax);
  }

  /** Returns an nftables wildcard for all VXLAN devices. */
  get vxlans(): string {
    return `${this.#prefix}x*`;
  }

  isBridge(device: string): boolean {
    return device.startsWith(`${this.#prefix}-`);
  }
  isVxlan(device: string): boolean {
    return device.startsWith(`${this.#prefix}x`) && device.length === deviceNameMax;
  }
}

/** Derives the MAC from the address, so that no ARP requests are necessary. */
export const macOf = (address: string): string =>
  ['02', '42', ...address.split('.').map((n) => Number(n).toString(16).padStart(2, '0'))].join(':');

/** Reports whether a device is the bridge of one of the engine's local networks. Bridges with custom names are not recognized. */
export const isLocalBridge = (device: string): boolean =>
  /^(?:docker0|br-[0-9a-f]{12})$/.test(device);
