import { createPrivateKey, createPublicKey, randomBytes } from 'node:crypto';
import { errorText } from '../../domain/common/errors.ts';
import { tunnelOverheadBytes } from '../../domain/orchestration/network/encryption.ts';
import type { RunProgram } from '../run.ts';

/** Keys are base64, as WireGuard's own tools print them. */
export interface WireguardKeys {
  readonly privateKey: string;
  readonly publicKey: string;
}

/** Another node in the tunnel. `endpoint` is its address outside the tunnel, and `address` its address inside. */
export interface TunnelPeer {
  readonly publicKey: string;
  /** Its address for the tunnel's packets, `address:port`. */
  readonly endpoint: string;
  readonly address: string;
  /** Keeps the session open without traffic. A path that passes a stateful firewall once then keeps passing it. */
  readonly isKeptAlive?: boolean;
}

export interface TunnelOptions {
  /** Name of the device, 15 characters at most. */
  readonly device: string;
  /** UDP port for packets of other nodes. */
  readonly port: number;
  /** MTU of the network between the nodes, bytes. */
  readonly linkMtu: number;
  readonly run: RunProgram;
}

/**
 * Ubuntu's AppArmor profile lets `wg` read only files below /etc/wireguard, and the private key must not reach a disk in the
 * clear. So the settings are written to a tmpfs at that path, which only this process sees.
 */
const configureScript = `
dir=/etc/wireguard
[ -d "$dir" ] || dir=/tmp
mount -n -t tmpfs -o mode=700 natswarm "$dir"
cat >"$dir/natswarm.conf"
exec wg syncconf "$1" "$dir/natswarm.conf"`;

/** Shorter than the 30 s after which stateful firewalls forget a UDP flow. */
const keepaliveS = 25;

/** Generates a key pair. Any 32 bytes are a private key (RFC 7748, 6.1); `generateKeys` explains why `generateKeyPairSync` is avoided. */
export const newWireguardKeys = (): WireguardKeys => keysOf(randomBytes(32).toString('base64'));

/** The prefix of an X25519 private key in PKCS #8 (RFC 8410). */
const keyHead = Buffer.from('302e020100300506032b656e04220420', 'hex');

/**
 * Returns the key pair with the private key clamped (RFC 7748, 5), which does not change the public key. The kernel stores the clamped
 * form. It would mistake an unclamped key for a new key at each `wg syncconf`, and end the sessions with all peers.
 */
export function keysOf(privateKey: string): WireguardKeys {
  const scalar = Buffer.from(privateKey, 'base64');
  scalar[0] = scalar.readUInt8(0) & 0b1111_1000;
  scalar[31] = (scalar.readUInt8(31) & 0b0111_1111) | 0b0100_0000;
  const der = Buffer.concat([keyHead, scalar]);
  const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
  const { x = '' } = createPublicKey(key).export({ format: 'jwk' });
  return {
    privateKey: scalar.toString('base64'),
    publicKey: Buffer.from(x, 'base64url').toString('base64'),
  };
}

/** Returns a node's address in `tunnelSubnet`, from its index on the mesh. */
export function tunnelAddress(index: number): string {
  const first = 64;
  return `169.254.${first + (index >> 8)}.${index & 0xff}`;
}

/**
 * The encrypted tunnel between nodes: a WireGuard device of the kernel, or of `wireguard-go` if the kernel has none. Encrypted
 * networks send their packets through it. It outlives this process, and the next one continues with it.
 */
export class Tunnel {
  readonly #options: TunnelOptions;
  #privateKey = '';
  #peers: readonly TunnelPeer[] = [];

  constructor(options: TunnelOptions) {
    this.#options = options;
  }

  get mtu(): number {
    return this.#options.linkMtu - tunnelOverheadBytes;
  }

  /** Returns why this machine cannot have a tunnel, or undefined if a test device could be created and configured. */
  async obstacle(): Promise<string | undefined> {
    // The name is random, because the daemon and `doctor` may probe at the same time.
    const device = `nsprobe${randomBytes(4).toString('hex')}`;
    const probe = new Tunnel({ ...this.#options, device, port: 0 });
    probe.#privateKey = newWireguardKeys().privateKey;
    const obstacle = await probe
      .#createDevice()
      .then(() => probe.#configure([]))
      .then(() => undefined, errorText);
    await this.#options.run(['ip', 'link', 'delete', 'dev', device]).catch(() => undefined);
    return obstacle;
  }

  /** Reports whether the device exists, is up, and has its peers' routes. Another program may have changed that. */
  async isUp(): Promise<boolean> {
    const { device, run } = this.#options;
    const commands = `link show dev ${device}\nroute show dev ${device}\n`;
    const shown = await run(['ip', '-batch', '-'], commands).catch(() => '');
    const hasRoute = ({ address }: TunnelPeer): boolean => shown.includes(`\n${address} `);
    return /[<,]UP[,>]/.test(shown) && this.#peers.every(hasRoute);
  }

  /** Creates the device; `setPeers` applies the key. Rejects with instructions if neither the kernel nor a program has WireGuard. */
  async open({ privateKey }: WireguardKeys, address: string): Promise<void> {
    const { device, run } = this.#options;
    const shown = await this.#show();
    if (shown === undefined) await this.#createDevice();
    this.#privateKey = privateKey;
    // a new ingress network numbers the nodes again, so an earlier address may now be a peer's
    const earlier = (shown?.match(/(?<= inet )\S+/g) ?? []).filter(
      (one) => one !== `${address}/32`,
    );
    const lines = [
      `address replace ${address}/32 dev ${device}`,
      ...earlier.map((one) => `address del ${one} dev ${device}`),
      `link set ${device} mtu ${this.mtu} up`,
    ];
    await run(['ip', '-batch', '-'], `${lines.join('\n')}\n`);
  }

  /** Replaces the tunnel's peers. Connections to remaining ones continue. */
  async setPeers(peers: readonly TunnelPeer[]): Promise<void> {
    const { device, run } = this.#options;
    await this.#configure(peers);
    this.#peers = peers;
    const routes = peers.map(({ address }) => `route replace ${address}/32 dev ${device}\n`);
    await run(['ip', '-batch', '-'], routes.join(''));
  }

  async resetEndpoint({ publicKey, endpoint }: TunnelPeer): Promise<void> {
    const { device, run } = this.#options;
    await run(['wg', 'set', device, 'peer', publicKey, 'endpoint', endpoint]);
  }

  async close(): Promise<void> {
    const { device, run } = this.#options;
    if ((await this.#show()) !== undefined) await run(['ip', 'link', 'delete', 'dev', device]);
  }

  /** Resolves with the device's flags and addresses as `ip` prints them, or with undefined if it does not exist. */
  #show(): Promise<string | undefined> {
    const { device, run } = this.#options;
    return run(['ip', 'address', 'show', 'dev', device]).catch(() => undefined);
  }

  async #configure(peers: readonly TunnelPeer[]): Promise<void> {
    const { device, port, run } = this.#options;
    const config = configOf(peers, this.#privateKey, port);
    await run(['unshare', '--mount', 'sh', '-ec', configureScript, 'wg', device], config).catch(
      (cause: Error) => {
        throw new Error(
          `wg cannot configure a device (${cause.message.replace('unshare: ', '')})`,
          { cause },
        );
      },
    );
  }

  async #createDevice(): Promise<void> {
    const { device, run } = this.#options;
    try {
      await run(['ip', 'link', 'add', 'dev', device, 'type', 'wireguard']);
    } catch (kernel) {
      // It runs in the background and ends when the device is removed.
      await run(['wireguard-go', device]).catch((program: unknown) => {
        throw new Error(
          `this machine has no WireGuard (${errorText(kernel)}; ${errorText(program)}): use a kernel with it, or install the package wireguard-go`,
          { cause: program },
        );
      });
    }
  }
}

function configOf(peers: readonly TunnelPeer[], privateKey: string, port: number): string {
  const sections = peers.map(({ publicKey, endpoint, address, isKeptAlive }) =>
    [
      '[Peer]',
      `PublicKey = ${publicKey}`,
      `Endpoint = ${endpoint}`,
      `AllowedIPs = ${address}/32`,
      `PersistentKeepalive = ${isKeptAlive ? keepaliveS : 'off'}`,
      '',
    ].join('\n'),
  );
  return [
    '[Interface]',
    `PrivateKey = ${privateKey}`,
    `ListenPort = ${port}`,
    '',
    ...sections,
  ].join('\n');
}
