import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import type { NodeIdentity } from '../../actors/node/identity.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { Check, Finding } from '../../domain/model/finding.ts';
import { ifMissing } from '../../lib/missing.ts';
import { parseJson } from '../../lib/parse-json.ts';
import { DeviceNames } from '../../netplane/links/names.ts';
import { todoFor } from '../../netplane/problems.ts';
import { nameserversIn } from '../../netplane/dns/resolv-conf.ts';
import { changeText, loadText, type Shape } from '../../netplane/firewall/ruleset.ts';
import { ifNoRules, isInconclusive, run } from '../../netplane/run.ts';
import { Tunnel } from '../../netplane/links/wireguard.ts';
import { isLocal } from '../../daemon/node/addresses.ts';
import { unchecked } from './finding.ts';
import { firewallFindings } from './firewalls.ts';

/** A command prefix that runs a probe in a temporary network namespace, so that it leaves nothing behind. */
const inNewNamespace = ['unshare', '--net'] as const;
const names = new DeviceNames('ns');
/** An `ip -batch` command that creates a VXLAN device. */
const vxlan = 'link add probe type vxlan id 1 dstport 4789 nolearning proxy\n';

/** Probes this machine for the kernel features and programs that the swarm's networks need. */
export const networksFindings = (stateDir: string): Promise<readonly Finding[]> =>
  Promise.all([
    probeFinding({ id: 'overlay-networks', of: 'overlay networks' }, async () => {
      await run([...inNewNamespace, 'ip', '-batch', '-'], vxlan);
      return `the kernel supports VXLAN, with ${await versionOf('ip', '-Version')}`;
    }),
    probeFinding({ id: 'virtual-ips', of: 'virtual IPs and ports' }, async () => {
      await run([...inNewNamespace, 'nft', '-f', '-'], exampleRules(false));
      return `${await versionOf('nft', '--version')} and the kernel accept natswarm’s rules`;
    }),
    probeFinding(
      { id: 'ipv6-networks', of: 'IPv6 networks' },
      async () => {
        await run([...inNewNamespace, 'nft', '-f', '-'], exampleRules(true));
        return 'the kernel accepts natswarm’s rules for them';
      },
      'warning',
    ),
    probeFinding(
      { id: 'client-source-ips', of: 'client source IPs' },
      probeSourceIpSupport,
      'warning',
    ),
    probeFinding({ id: 'bridge-filtering', of: 'bridge filtering' }, async () => {
      const file = '/proc/sys/net/bridge/bridge-nf-call-iptables';
      await readFile(file).catch(() => run(['modprobe', 'br_netfilter']));
      return 'the kernel has br_netfilter';
    }),
    probeFinding({ id: 'connection-cleanup', of: 'connections to lost tasks' }, async () => {
      return `${await versionOf('conntrack', '--version')} closes them`;
    }),
    forwardingFinding(),
    engineRulesFinding().catch(unchecked('docker-firewall', 'Docker firewall rules')),
    firewallFindings(run, Object.keys(networkInterfaces())).catch(
      unchecked('other-firewalls', 'other firewalls'),
    ),
    encryptionFinding(),
    nameServersFinding(),
    ownAddressFinding(stateDir).catch(unchecked('node-address', 'node address')),
  ]).then((findings) => findings.flat());

/**
 * Runs a probe and turns its result into a finding, in which `said` is the message and `todo` the remedy. The check passes if the probe
 * resolves with a message. If the probe lacked permissions or timed out, the check is reported as not run. Other errors get `verdict`.
 */
async function probeFinding(
  check: Check,
  probe: () => Promise<string>,
  verdict: 'bad' | 'warning' = 'bad',
): Promise<Finding> {
  try {
    return { ...check, verdict: 'ok', said: await probe() };
  } catch (error) {
    if (isInconclusive(error)) return unchecked(check.id, check.of)(error);
    const why = errorText(error);
    const todo = todoFor(why);
    return { ...check, verdict, said: why, ...(todo !== undefined && { todo }) };
  }
}

async function versionOf(program: string, flag: string): Promise<string> {
  const [version = '(of unknown version)'] =
    /(?<!\d)\d+\.\d[\d.]*/.exec(await run([program, flag])) ?? [];
  return `${program} ${version}`;
}

/** Returns an nftables ruleset that uses every mode that a service may have on a node. */
function exampleRules(hasIpv6: boolean): string {
  const { bridges, vxlans, tunnel } = names;
  const mesh = {
    bridges: [names.bridge('probe')],
    subnets: ['10.255.0.0/16'],
    address: '10.255.0.2',
    ipv6: hasIpv6 ? 'fd00::2' : undefined,
    sourcePorts: undefined,
  };
  const underlay = { family: 'ip', port: 4_789 } as const;
  const shape: Shape = { bridges, vxlans, tunnel, rulesFrames: false, hasIpv6, underlay, mesh };
  // Sample entries for the ruleset's maps and sets, as `FAMILY NAME KEY` and the value.
  const elements = Object.entries({
    'ip vip_services 10.0.0.2': 'goto vip_1',
    'ip vip_backends 10.0.0.2 . 0': '10.0.0.3',
    'ip tcp_services 80': 'goto tcp_1',
    'ip tcp_backends 80 . 0': '10.0.0.3 . 80',
    ...(hasIpv6 && {
      'ip6 vip_services fd00::2': 'goto vip_1',
      'ip6 vip_backends fd00::2 . 0': 'fd00::3',
    }),
    'ip carried 4096': '4096',
    'ip carriers 192.0.2.1 . 4096': '',
  }).map(([name, now]) => [name, { was: undefined, now }] as const);
  return `${loadText(shape)}\n${changeText(shape, new Map(elements), new Set())}`;
}

async function probeSourceIpSupport(): Promise<string> {
  try {
    await run([...inNewNamespace, 'nft', 'add', 'table', 'bridge', 'probe']);
    return 'preserved: the kernel supports nftables on bridges';
  } catch (error) {
    throw new Error(`tasks see a node’s address instead of the client’s: ${errorText(error)}`, {
      cause: error,
    });
  }
}

async function forwardingFinding(): Promise<Finding> {
  const check = { id: 'ip-forwarding', of: 'forwarding' };
  const value = await readFile('/proc/sys/net/ipv4/ip_forward', 'utf8');
  if (value.trim() === '1') return { ...check, verdict: 'ok', said: 'net.ipv4.ip_forward is 1' };
  const todo =
    'sysctl -w net.ipv4.ip_forward=1, and find out what disabled it: Docker needs it, too';
  const said = 'published ports do not work: net.ipv4.ip_forward is 0';
  return { ...check, verdict: 'bad', said, todo };
}

/** Checks that Docker's firewall rules exist. An engine with iptables creates them at startup, and does not notice their removal. */
async function engineRulesFinding(): Promise<Finding> {
  const check = { id: 'docker-firewall', of: 'Docker firewall rules' };
  const lists = [
    ['iptables', '--wait', '-S', 'FORWARD'],
    ['iptables', '--wait', '-t', 'nat', '-S', 'PREROUTING'],
  ] as const;
  const rules = await Promise.all(lists.map((list) => run(list).catch(ifNoRules)));
  if (rules.every((text) => text.includes('-j DOCKER')))
    return { ...check, verdict: 'ok', said: 'its chains are in iptables' };
  const tables = await run(['nft', 'list', 'tables']).catch(ifNoRules);
  if (tables.includes('docker-bridges'))
    return { ...check, verdict: 'ok', said: 'its tables are in nftables' };
  const settings = await readFile('/etc/docker/daemon.json', 'utf8').catch(ifMissing(''));
  if (/"iptables"\s*:\s*false/.test(settings))
    return { ...check, verdict: 'ok', said: 'it is configured to create none' };
  const todo =
    'restart the engine (with live-restore, containers keep running), unless it is configured to create none (iptables=false)';
  const said =
    'another program has removed them: containers have no external access, and no ports can be published';
  return { ...check, verdict: 'bad', said, todo };
}

/** Reports whether this node uses the kernel's WireGuard. An existing tunnel keeps using wireguard-go even if the module appears later. */
function usesKernelWireguard(): Promise<boolean> {
  const found =
    names.tunnel in networkInterfaces()
      ? run(['ip', '-details', 'link', 'show', 'dev', names.tunnel]).then((shown) =>
          shown.includes(' wireguard '),
        )
      : run([...inNewNamespace, 'ip', 'link', 'add', 'dev', 'probe', 'type', 'wireguard']).then(
          () => true,
        );
  return found.catch(() => false);
}

async function encryptionFinding(): Promise<Finding> {
  const check = { id: 'encrypted-networks', of: 'encrypted networks' };
  const tunnel = new Tunnel({ device: 'none', port: 0, linkMtu: 0, run });
  const obstacle = await tunnel.obstacle();
  if (obstacle === undefined) {
    const said = (await usesKernelWireguard())
      ? 'this node uses the kernel’s WireGuard'
      : 'this node uses wireguard-go, which is much slower than the kernel’s WireGuard';
    return { ...check, verdict: 'ok', said };
  }
  if (process.getuid?.() !== 0) return unchecked(check.id, check.of)('permission denied');
  const todo =
    'install wireguard-tools, and wireguard-go, which needs /dev/net/tun, if the kernel has no WireGuard; if permission is denied, look for apparmor="DENIED" in the kernel log. Then restart natswarm';
  return {
    ...check,
    verdict: 'warning',
    said: `no WireGuard: this node gets no tasks on encrypted networks, unless it is the only one; ${obstacle}`,
    todo,
  };
}

async function nameServersFinding(): Promise<Finding> {
  const check = { id: 'external-dns', of: 'external DNS' };
  const servers = nameserversIn(await readFile('/etc/resolv.conf', 'utf8').catch(() => ''));
  if (servers.length > 0)
    return { ...check, verdict: 'ok', said: `forwarded to ${servers.join(', ')}` };
  const said = 'forwarded to localhost: /etc/resolv.conf lists no nameserver IP address';
  const todo =
    'put a line such as "nameserver 192.0.2.53" there, unless this machine is a name server';
  return { ...check, verdict: 'warning', said, todo };
}

async function ownAddressFinding(stateDir: string): Promise<Finding> {
  const check = { id: 'node-address', of: 'node address' };
  const text = await readFile(join(stateDir, 'node.json'), 'utf8').catch(ifMissing(undefined));
  if (text === undefined) return { ...check, verdict: 'ok', said: 'none yet: not in a swarm' };
  const { advertiseHost: host, advertisesOwn } = parseJson(text) as NodeIdentity;
  if (isLocal(host, networkInterfaces())) return { ...check, verdict: 'ok', said: host };
  // `advertisesOwn` is set if the machine had the address when it was chosen. Any other address is taken to be forwarded, as by NAT.
  if (advertisesOwn !== true)
    return { ...check, verdict: 'ok', said: `${host}, which is forwarded to this machine` };
  const said = `${host}, which this machine does not have now: other nodes cannot reach it`;
  const todo =
    'restore the VPN or the interface; if the address has changed permanently, start the daemon with --advertise-addr';
  return { ...check, verdict: 'bad', said, todo };
}
