import { createSocket } from 'node:dgram';
import { readdir } from 'node:fs/promises';
import { request } from 'node:https';
import { connect, isIP, isIPv6 } from 'node:net';
import type { Finding } from '../../domain/model/finding.ts';
import { exposureFinding } from '../../domain/orchestration/network/exposure.ts';
import { ClusterNames } from '../../domain/orchestration/network/names.ts';
import type { NodeRow } from '../../domain/model/network-rows.ts';
import { ifMissing } from '../../lib/missing.ts';
import { probePort, wireguardPort } from '../../domain/orchestration/network/swarm-ports.ts';
import { tunnelAddress } from '../../netplane/links/wireguard.ts';
import { linuxMachine } from '../../netplane/linux.ts';
import { TableFiles } from '../../netplane/tables/table-files.ts';
import { TableStore } from '../../netplane/tables/tables.ts';
import { clockFinding } from './clocks.ts';
import type { PeerChecks } from './peers.ts';
import { rangeFindings } from './ranges.ts';

// The checks of `natswarm doctor` that probe other nodes: their ports, clocks and path MTU.
// A `Finding` is the result of one check: `of` names what was checked, `said` is the message, and `todo` is the remedy.
// `PeerChecks` holds the findings about one other node. Its `isSilent` means that no probe got a response, not even a refusal.

const timeoutMs = 3_000;
/** Returns the UDP payload size that fills a 1,500-byte packet, the largest on a network without tunnels. */
const fullBytesTo = (addr: string): number => (isIPv6(addr) ? 1_452 : 1_472);

type Outcome = 'open' | 'refused' | 'no response';

/** Checks that this node reaches a manager's join port, `Addr`, and its bus port. `withClock` also compares the two clocks. */
export async function managerChecks(
  { NodeID, Addr: addr }: Readonly<Record<'NodeID' | 'Addr', string>>,
  withClock: boolean,
): Promise<PeerChecks> {
  const host = addr.slice(0, addr.lastIndexOf(':'));
  const busAddr = `${host}:7946`;
  const [join, bus] = await Promise.all([
    probeTcp(host, portIn(addr)),
    probeTcp(host, portIn(busAddr)),
  ]);
  return {
    node: NodeID || addr,
    name: host,
    isSilent: join === 'no response' && bus === 'no response',
    findings: [
      outcomeFinding(
        'join-port',
        addr,
        join,
        'nodes join and renew their certificates at this port',
      ),
      outcomeFinding('bus-port', busAddr, bus, 'the bus: without it this node receives no work'),
      ...(withClock ? [await remoteClockFinding(addr)] : []),
    ],
  };
}

const portIn = (addr: string): number => Number(addr.slice(addr.lastIndexOf(':') + 1));

/** Checks whether a TCP port accepts connections. `purpose` tells the user what the port is needed for. */
export async function portFinding(
  id: string,
  host: string,
  addr: string,
  purpose: string,
): Promise<Finding> {
  return outcomeFinding(id, addr, await probeTcp(host, portIn(addr)), purpose);
}

function outcomeFinding(id: string, addr: string, outcome: Outcome, purpose: string): Finding {
  const check = { id, of: `${addr}/tcp` };
  if (outcome === 'open') return { ...check, verdict: 'ok', said: 'reachable' };
  const todo =
    outcome === 'refused'
      ? 'check whether natswarm runs there'
      : 'allow it in the firewalls between the two machines';
  return { ...check, verdict: 'bad', said: `${outcome} (${purpose})`, todo };
}

/**
 * Tries a TCP connection to another machine and returns the outcome. `refused` proves that packets pass in both directions.
 * @param address The machine's address. An IPv6 address may be in brackets.
 */
function probeTcp(address: string, number: number, localAddress?: string): Promise<Outcome> {
  return new Promise((resolve) => {
    const from = localAddress === undefined ? {} : { localAddress };
    const host = address.replace(/^\[(.*)\]$/, '$1');
    const socket = connect({ host, port: number, ...from });
    const end = (outcome: Outcome): void => {
      socket.destroy();
      resolve(outcome);
    };
    socket.setTimeout(timeoutMs, () => end('no response'));
    socket.on('connect', () => end('open'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      end(code === 'ECONNREFUSED' ? 'refused' : 'no response'),
    );
  });
}

async function remoteClockFinding(addr: string): Promise<Finding> {
  const theirs = await dateOf(addr);
  return clockFinding(addr, theirs && theirs - Date.now());
}

/** Returns the time in the `Date` header of an HTTPS response. Nothing else is used, so the server need not be authenticated. */
function dateOf(addr: string): Promise<number | undefined> {
  return new Promise((resolve) => {
    const httpRequest = request(
      `https://${addr}/`,
      { rejectUnauthorized: false, timeout: timeoutMs, agent: false },
      (response) => {
        response.resume();
        const time = Date.parse(response.headers.date ?? '');
        resolve(Number.isNaN(time) ? undefined : time);
      },
    );
    httpRequest.on('timeout', () => httpRequest.destroy());
    httpRequest.on('error', () => resolve(undefined));
    httpRequest.end();
  });
}

/**
 * Checks the address ranges of this node's networks, and the connections to the other nodes on them.
 * @param self This node's ID.
 * @param tablesDir Where the daemon stores a table for each network, with its nodes and services.
 */
export async function networkChecks(
  self: string,
  tablesDir: string,
  imagePort: number,
): Promise<{ readonly findings: readonly Finding[]; readonly peers: readonly PeerChecks[] }> {
  if ((await readdir(tablesDir).catch(ifMissing([]))).length === 0)
    return { findings: [], peers: [] };
  const tables = new TableStore(new TableFiles(tablesDir), new ClusterNames());
  const overlay = overlayOf(tables, self);
  const peerChecks = [...overlay.peers.values()].map((peer) => checkPeer(peer, overlay, imagePort));
  const networks = [...tables.all()].flatMap(({ network }) => network ?? []);
  const routes = await linuxMachine(tablesDir).routes();
  const exposure = exposureFinding([...(tables.nodes()?.all('node') ?? [])], self);
  const findings = [...rangeFindings(networks, routes), exposure];
  return { findings, peers: withoutFormerNodes(await Promise.all(peerChecks), overlay.ownAddr) };
}

/** What this node's network tables say about the paths to the other nodes. */
interface Overlay {
  /** The other nodes by ID. */
  readonly peers: ReadonlyMap<string, NodeRow>;
  /** The address at which this machine receives overlay traffic. */
  readonly ownAddr: string | undefined;
  /** This node's address on the ingress network. It is undefined if that network cannot be used to probe `dataPort`. */
  readonly ownIngressAddr: string | undefined;
  /** The UDP port of unencrypted overlay traffic (VXLAN). */
  readonly dataPort: number;
  /** This node has encrypted traffic, and has WireGuard for it. */
  readonly usesWireguard: boolean;
  /** The nodes that have encrypted traffic, and whether each has WireGuard. */
  readonly hasWireguardByNode: ReadonlyMap<string, boolean>;
}

/** Merges the tables of all networks. `self` is this node's ID. */
function overlayOf(tables: TableStore, self: string): Overlay {
  const peers = new Map<string, NodeRow>();
  const hasWireguardByNode = new Map<string, boolean>();
  let ownAddr: string | undefined;
  let ownIngressAddr: string | undefined;
  let dataPort = 0;
  for (const table of tables.all()) {
    ownAddr ??= table.get('node', self)?.addr;
    // An encrypted ingress network does not use the data path port.
    const isPlainIngress = table.network?.isIngress && !table.network.isEncrypted;
    if (isPlainIngress && !table.hasNo('service'))
      ownIngressAddr = table.get('node', self)?.mesh?.address;
    dataPort = table.network?.dataPort ?? dataPort;
    for (const node of table.all('node')) {
      if (node.id !== self) peers.set(node.id, { ...peers.get(node.id), ...node });
      const hasEncryptedTraffic = table.network?.isEncrypted === true || node.encryptsTraffic;
      if (hasEncryptedTraffic) hasWireguardByNode.set(node.id, node.wireguardKey !== undefined);
    }
  }
  const usesWireguard = hasWireguardByNode.get(self) === true;
  return { peers, ownAddr, ownIngressAddr, dataPort, usesWireguard, hasWireguardByNode };
}

/** Probes another node's path MTU, its image port, and the tunnels to it. */
async function checkPeer(node: NodeRow, overlay: Overlay, imagePort: number): Promise<PeerChecks> {
  const { id, addr } = node;
  const { ownAddr } = overlay;
  const peer = { node: id, name: addr };
  if (ownAddr !== undefined && isIPv6(addr) !== isIPv6(ownAddr))
    return { ...peer, isSilent: false, findings: [addressFamilyFinding(addr, ownAddr)] };
  const tunnelProbes = probeTunnels(node, overlay);
  const [mtu, image, ...tunnels] = await Promise.all([
    mtuFinding(addr),
    probeTcp(addr, imagePort),
    ...tunnelProbes,
  ]);
  // The peer has responded to none of the probes.
  const isSilent =
    mtu.verdict === 'unknown' &&
    image === 'no response' &&
    tunnels.every(({ verdict }) => verdict !== 'ok');
  const findings = [mtu, imagePortFinding(addr, imagePort, image), ...tunnels];
  return { ...peer, isSilent, findings };
}

/** Starts a probe of each tunnel that both nodes use: VXLAN, and WireGuard. */
function probeTunnels({ id, addr, mesh }: NodeRow, overlay: Overlay): readonly Promise<Finding>[] {
  const { ownIngressAddr, dataPort, usesWireguard, hasWireguardByNode } = overlay;
  // `mesh` is the peer's place in the routing mesh: its ingress address, and the index that determines its WireGuard tunnel address.
  if (!mesh) return [];
  const probes: Promise<Finding>[] = [];
  if (mesh.address && ownIngressAddr)
    probes.push(udpPathFinding(addr, dataPort, 'overlay', mesh.address, ownIngressAddr));
  // A lack of WireGuard on this node is reported by the local checks.
  if (!usesWireguard || !hasWireguardByNode.has(id)) return probes;
  if (hasWireguardByNode.get(id))
    probes.push(udpPathFinding(addr, wireguardPort, 'encrypted', tunnelAddress(mesh.index)));
  else probes.push(Promise.resolve(withoutWireguard(addr)));
  return probes;
}

/**
 * Drops each failing node that has the same address as this node or as a healthy node. A server that rejoins the swarm gets a new node ID,
 * and leaves behind such a stale node, which responds to no probe.
 */
function withoutFormerNodes(peers: readonly PeerChecks[], ownAddr = ''): readonly PeerChecks[] {
  const healthy = peers.filter(({ findings }) =>
    findings.every(({ verdict }) => verdict !== 'bad'),
  );
  const inUse = new Set([ownAddr, ...healthy.map(({ name }) => name)]);
  return peers.filter((one) => healthy.includes(one) || !inUse.has(one.name));
}

/** Rates the probe of a node's image port. A refused connection is not a failure, because serving images is optional. */
function imagePortFinding(addr: string, port: number, outcome: Outcome): Finding {
  const check = { id: 'image-port', of: `${addr}:${port}/tcp` };
  if (outcome === 'open') return { ...check, verdict: 'ok', said: 'answers' };
  if (outcome === 'refused')
    return { ...check, verdict: 'unknown', said: 'this node does not serve images to other nodes' };
  const todo = 'allow it in the firewalls between the two machines';
  const said = 'no response: locally built images cannot be transferred from that node';
  return { ...check, verdict: 'warning', said, todo };
}

const withoutWireguard = (addr: string): Finding => ({
  id: 'encrypted-networks',
  of: `encryption to ${addr}`,
  verdict: 'warning',
  said: 'that node has no WireGuard, so it cannot reach tasks on encrypted networks',
  todo: 'run natswarm doctor on that node',
});

const addressFamilyFinding = (addr: string, ownAddr: string): Finding => ({
  id: 'address-family',
  of: `route to ${addr}`,
  verdict: 'bad',
  said: `this node is at ${ownAddr}: networks cannot connect IPv4 and IPv6 nodes`,
  todo: 'give all nodes addresses of the same family: --advertise-addr, or --data-path-addr for the networks only',
});

/**
 * Tests the UDP port of VXLAN or WireGuard in both directions. It tries a TCP connection to `inner`, the other node's address inside the
 * network that is tunneled over that port. Even a refused connection proves that packets pass.
 */
async function udpPathFinding(
  addr: string,
  port: number,
  kind: 'overlay' | 'encrypted',
  inner: string,
  sourceAddr?: string,
): Promise<Finding> {
  const check = { id: `${kind}-port`, of: `${addr}:${port}/udp` };
  const what = `${kind} networks`;
  if ((await probeTcp(inner, probePort, sourceAddr)) !== 'no response')
    return { ...check, verdict: 'ok', said: `traffic for ${what} passes in both directions` };
  return {
    ...check,
    verdict: 'bad',
    said: `no response to probes for ${what}`,
    todo: `allow UDP port ${port} in both directions. If it is open, see docs/network.md#troubleshooting-networks`,
  };
}

async function mtuFinding(addr: string): Promise<Finding> {
  const check = { id: 'path-mtu', of: `path MTU to ${addr}` };
  if (isIP(addr) === 0 || !(await probeUdp(addr, 1)))
    return {
      ...check,
      verdict: 'unknown',
      said: 'the MTU could not be checked: its firewall drops the probes',
    };
  if (await probeUdp(addr, fullBytesTo(addr)))
    return { ...check, verdict: 'ok', said: '1500-byte packets pass' };
  const todo =
    'lower --opt com.docker.network.driver.mtu on the networks: path MTU minus 50 bytes (70 over IPv6, 130 if encrypted)';
  return { ...check, verdict: 'warning', said: '1500-byte packets are dropped', todo };
}

/** Sends a UDP datagram to a closed port, and reports whether the other machine's refusal comes back, which proves that it arrived. */
function probeUdp(addr: string, bytes: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket(isIPv6(addr) ? 'udp6' : 'udp4');
    const end = (isBack: boolean): void => {
      clearTimeout(timer);
      socket.close();
      resolve(isBack);
    };
    const timer = setTimeout(() => end(false), timeoutMs);
    // An error from `connect` means that there is no route. Any other error is the other machine's refusal.
    socket.on('error', ({ syscall }: NodeJS.ErrnoException) => end(syscall !== 'connect'));
    socket.on('connect', () => socket.send(Buffer.alloc(bytes)));
    socket.connect(probePort, addr);
  });
}
