import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { SLEEP } from '../support/engine.ts';
import type { Host } from '../support/hosts.ts';

const roundMs = 1_500;
export const port = 5_201;

/** Where a program runs: the namespaces of a host, or the network of a container in them. */
export type Place = readonly string[];

/** A service of one task on a host; answers the network of its container, and its address there. */
export async function startTask(
  manager: Host,
  name: string,
  on: Host,
  network: string,
  ...more: string[]
) {
  const where = ['--constraint', `node.hostname==${on.name}`, '--network', network, ...more];
  const how = ['--quiet', '--no-resolve-image', '--name', name, ...where];
  await manager.mustDocker('service', 'create', ...how, SLEEP);
  const label = `label=com.docker.swarm.service.name=${name}`;
  const id = await on.engine.mustDocker('ps', '--quiet', '--filter', label);
  const format = `{{.State.Pid}} {{.NetworkSettings.Networks.${network}.IPAddress}}`;
  const [pid = '', address = ''] = (
    await on.engine.mustDocker('inspect', '--format', format, id)
  ).split(' ');
  return { place: [...on.engine.enter, 'nsenter', '-t', pid, '-n'], address };
}

export const tunnelOf = async (host: Host): Promise<string> => {
  const { stdout } = await host.exec(['ip', '-brief', 'address', 'show', 'dev', 'nsw0']);
  return /(\d+\.){3}\d+/.exec(stdout)?.[0] ?? '';
};

/** What natswarm makes of a network, by hand: a namespace at a bridge with a VXLAN device, on two hosts. */
export async function byHand(a: Host, b: Host, addrOfA: string, addrOfB: string, id: number) {
  const ends = [
    { host: a, n: 1, local: addrOfA, remote: addrOfB },
    { host: b, n: 2, local: addrOfB, remote: addrOfA },
  ];
  const mtu = id === 90 ? 1_450 : 1_370;
  for (const { host, n, local, remote } of ends) {
    const commands = [
      `netns add hand${id}`,
      `link add br${id} type bridge`,
      `link set br${id} up`,
      `link add vx${id} mtu ${mtu} type vxlan id ${id} dstport ${4_800 + id} local ${local} remote ${remote} nolearning`,
      `link set vx${id} master br${id} up`,
      `link add ve${id} mtu ${mtu} type veth peer name eth0 mtu ${mtu} netns hand${id}`,
      `link set ve${id} master br${id} up`,
      `-n hand${id} address add 10.${id}.0.${n}/24 dev eth0`,
      `-n hand${id} link set eth0 up`,
    ];
    for (const command of commands) {
      const { code, stderr } = await host.exec(['ip', ...command.split(' ')]);
      if (code !== 0) throw new Error(`ip ${command}: ${stderr}`);
    }
  }
  const place = (host: Host): Place => [...host.engine.enter, 'ip', 'netns', 'exec', `hand${id}`];
  return { from: place(a), to: place(b), address: `10.${id}.0.2` };
}

/** Bytes a second of one connection. */
export async function bandwidth(
  from: Place,
  to: Place,
  address: string,
  at = port,
): Promise<number> {
  const receive = `require('net').createServer((s) => s.on('data', () => {}).on('error', () => {})).listen(${port}, () => console.log('up')); process.stdin.on('end', () => process.exit()).resume()`;
  const server = program(to, receive);
  await once(server.stdout, 'data');
  const send = `
    const block = Buffer.alloc(1 << 20), end = Date.now() + ${roundMs};
    const s = require('net').connect(${at}, '${address}', function more() {
      while (Date.now() < end) if (!s.write(block)) return s.once('drain', more);
      const began = end - ${roundMs};
      console.log((s.bytesWritten - s.writableLength) / (Date.now() - began) * 1000); process.exit();
    });
    s.on('error', (e) => { console.error(String(e)); process.exit(1); })`;
  const client = program(from, send);
  let text = '';
  client.stdout.on('data', (data: Buffer) => (text += data.toString()));
  await Promise.race([once(client, 'close'), sleep(20_000)]);
  server.stdin.end();
  client.stdin.end();
  await once(server, 'close');
  if (!(Number(text) > 0)) throw new Error(`no connection to ${address}`);
  return Number(text);
}

function program([command = '', ...args]: Place, text: string) {
  return spawn(command, [...args, process.execPath, '-e', text], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
}
