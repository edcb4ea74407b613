import { createSocket } from 'node:dgram';
import { existsSync } from 'node:fs';
import { request } from 'node:https';
import { connect, isIP, isIPv6 } from 'node:net';
import { ClusterNames } from '../../domain/network/names.ts';
import type { NodeRow } from '../../domain/network/rows.ts';
import { linuxMachine } from '../../netplane/linux.ts';
import { TableFiles } from '../../netplane/tables/table-files.ts';
import { TableStore } from '../../netplane/tables/tables.ts';
import type { Finding } from './finding.ts';
import { rangeFindings } from './ranges.ts';

const patienceMs = 3_000;
/** A datagram that fills the largest packet of a network without tunnels: 1,500 bytes with its headers. */
const fullBytesTo = (addr: string): number => (isIPv6(addr) ? 1_452 : 1_472);
/** RFC 863, "discard": nothing listens there any longer, and the other machine refuses it. */
const unusedPort = 9;
/** Certificates are backdated, so a few seconds do not matter. */
const clockMs = { warning: 5_000, bad: 60_000 } as const;

/**
 * Checks the connections from this node to the managers.
 * @param addrs `host:2377` of each
 */
export async function managerFindings(addrs: readonly string[]): Promise<readonly Finding[]> {
  const all = addrs.map(async (addr): Promise<readonly Finding[]> => {
    const host = addr.slice(0, addr.lastIndexOf(':'));
    return [
      await portFinding(host, addr, 'nodes join and renew their certificates at this port'),
      await portFinding(host, `${host}:7946`, 'the bus: without it this node receives no work'),
      await clock(addr),
    ];
  });
  return (await Promise.all(all)).flat();
}

/** Whether a port answers; `purpose` is what it is needed for. */
export async function portFinding(host: string, addr: string, purpose: string): Promise<Finding> {
  const of = `${addr}/tcp`;
  const outcome = await knock(host, Number(addr.slice(addr.lastIndexOf(':') + 1)));
  if (outcome === 'open') return { of, verdict: 'ok', said: 'reachable' };
  const todo =
    outcome === 'refused'
      ? 'check whether natswarm runs there'
      : 'allow it in the firewalls between the two machines';
  return { of, verdict: 'bad', said: `${outcome} (${purpose})`, todo };
}

/**
 * How another machine reacts to a connection. `refused` shows that packets arrive, and return.
 * @param named its address, possibly an IPv6 address in brackets
 */
function knock(
  named: string,
  number: number,
  localAddress?: string,
): Promise<'open' | 'refused' | 'no answer'> {
  return new Promise((resolve) => {
    const from = localAddress === undefined ? {} : { localAddress };
    const host = named.replace(/^\[(.*)\]$/, '$1');
    const socket = connect({ host, port: number, ...from });
    const end = (outcome: 'open' | 'refused' | 'no answer'): void => {
      socket.destroy();
      resolve(outcome);
    };
    socket.setTimeout(patienceMs, () => end('no answer'));
    socket.on('connect', () => end('open'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      end(code === 'ECONNREFUSED' ? 'refused' : 'no answer'),
    );
  });
}

async function clock(addr: string): Promise<Finding> {
  const of = `clock of ${addr}`;
  const theirs = await dateOf(addr);
  if (theirs === undefined) return { of, verdict: 'unknown', said: 'could not be checked' };
  const apartMs = Math.abs(Date.now() - theirs);
  const said = `${Math.round(apartMs / 1_000)} s from this machine's`;
  if (apartMs < clockMs.warning) return { of, verdict: 'ok', said };
  const verdict = apartMs < clockMs.bad ? 'warning' : 'bad';
  return {
    of,
    verdict,
    said,
    todo: 'set both clocks, preferably by NTP: the validity of certificates depends on them',
  };
}

/** The `Date` of any answer. Nothing else is used, so the other side need not be authenticated. */
function dateOf(addr: string): Promise<number | undefined> {
  return new Promise((resolve) => {
    const asked = request(
      `https://${addr}/`,
      { rejectUnauthorized: false, timeout: patienceMs, agent: false },
      (answer) => {
        answer.resume();
        const time = Date.parse(answer.headers.date ?? '');
        resolve(Number.isNaN(time) ? undefined : time);
      },
    );
    asked.on('timeout', () => asked.destroy());
    asked.on('error', () => resolve(undefined));
    asked.end();
  });
}

/** Checks the connections to the nodes that this one knows by its networks. */
export async function nodeFindings(
  self: string,
  tablesDir: string,
  imagePort: number,
): Promise<readonly Finding[]> {
  if (!existsSync(tablesDir)) return [];
  const tables = new TableStore(new TableFiles(tablesDir), new ClusterNames());
  const nodes = new Map<string, NodeRow>();
  /** This node's own address on the ingress network, which other networks cannot reach. */
  let own: string | undefined;
  let ownAddr: string | undefined;
  for (const table of tables.all()) {
    ownAddr ??= table.get('node', self)?.addr;
    if (table.network?.isIngress === true && !table.isWithout('service'))
      own = table.get('node', self)?.mesh?.address;
    for (const node of table.all('node')) if (node.id !== self) nodes.set(node.id, node);
  }
  const all = [...nodes.values()].map(async ({ addr, mesh }) => {
    if (ownAddr !== undefined && isIPv6(addr) !== isIPv6(ownAddr)) return [apart(addr, ownAddr)];
    const usual = [await size(addr), await images(addr, imagePort)];
    if (own === undefined || mesh === undefined) return usual;
    return [...usual, await overlay(addr, mesh.address, own)];
  });
  const networks = [...tables.all()].flatMap(({ network }) => network ?? []);
  const routes = await linuxMachine(tablesDir)
    .routes()
    .catch(() => []);
  return [...rangeFindings(networks, routes), ...(await Promise.all(all)).flat()];
}

/** A node need not give images to others, and earlier versions do not. */
async function images(addr: string, port: number): Promise<Finding> {
  const of = `${addr}:${port}/tcp`;
  const outcome = await knock(addr, port);
  if (outcome === 'open') return { of, verdict: 'ok', said: 'answers' };
  if (outcome === 'refused')
    return { of, verdict: 'unknown', said: 'this node gives no images to others' };
  const todo = 'let it pass in the firewalls between here and there';
  const said = 'no answer: images that no registry has do not come from there';
  return { of, verdict: 'warning', said, todo };
}

const apart = (addr: string, own: string): Finding => ({
  of: `way to ${addr}`,
  verdict: 'bad',
  said: `this node is at ${own}: networks cannot connect IPv4 and IPv6 nodes`,
  todo: 'give all nodes addresses of the same family: --advertise-addr, or --data-path-addr for the networks only',
});

/** Every node has an address on the ingress network, at which its kernel refuses connections: over VXLAN, in both directions. */
async function overlay(addr: string, address: string, own: string): Promise<Finding> {
  const of = `${addr}:4789/udp`;
  if ((await knock(address, unusedPort, own)) !== 'no answer')
    return { of, verdict: 'ok', said: 'packets of networks pass in both directions' };
  const todo =
    'allow UDP port 4789 in both directions (or the port of swarm init --data-path-port)';
  return { of, verdict: 'bad', said: 'no packet of the ingress network returns', todo };
}

async function size(addr: string): Promise<Finding> {
  const of = `packets to ${addr}`;
  if (isIP(addr) === 0 || !(await comesBack(addr, 1)))
    return { of, verdict: 'unknown', said: 'it does not report packets to closed ports' };
  if (await comesBack(addr, fullBytesTo(addr)))
    return { of, verdict: 'ok', said: 'packets of 1500 bytes pass' };
  const todo =
    'give the networks a smaller --opt com.docker.network.driver.mtu: 50 bytes less than what passes (70 over IPv6), 130 where they are encrypted';
  return { of, verdict: 'warning', said: 'packets of 1500 bytes do not pass', todo };
}

/** Whether the other machine refuses the datagram. */
function comesBack(addr: string, bytes: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket(isIPv6(addr) ? 'udp6' : 'udp4');
    const end = (isBack: boolean): void => {
      clearTimeout(timer);
      socket.close();
      resolve(isBack);
    };
    const timer = setTimeout(() => end(false), patienceMs);
    // refused by the other machine, or there is no route
    socket.on('error', ({ syscall }: NodeJS.ErrnoException) => end(syscall !== 'connect'));
    socket.on('connect', () => socket.send(Buffer.alloc(bytes)));
    socket.connect(unusedPort, addr);
  });
}
