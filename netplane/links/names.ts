/** The kernel's limit for names of devices, characters. */
const deviceNameMax = 15;

/** Names of this machine's devices for the cluster's networks, by network ID. */
export class DeviceNames {
  readonly #prefix: string;

  /** @param prefix two characters or so: the rest of a name is of the network's ID */
  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  get tunnel(): string {
    return `${this.#prefix}w0`;
  }

  /** All bridges, as a wildcard of nftables. */
  get bridges(): string {
    return `${this.#prefix}-*`;
  }

  /** The bridge of the network's containers here. */
  bridge(networkId: string): string {
    return `${this.#prefix}-${networkId}`.slice(0, deviceNameMax);
  }

  /** The VXLAN device to the other nodes, a port of that bridge. */
  vxlan(networkId: string): string {
    return `${this.#prefix}x${networkId}`.slice(0, deviceNameMax);
  }

  /** All VXLAN devices, as a wildcard of nftables. */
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

/** Whether a device is the bridge of one of the engine's local networks, unless the user has named that. */
export const isLocalBridge = (device: string): boolean =>
  /^(?:docker0|br-[0-9a-f]{12})$/.test(device);
