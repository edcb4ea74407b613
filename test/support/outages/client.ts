// A client of services on an overlay network, which works with natswarm and with Docker's swarm mode.

import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { SLEEP, until } from '../engine.ts';
import type { Host } from '../hosts.ts';
import { endpointOf, type System } from './systems.ts';

export interface Request {
  readonly service: string;
  /** Unix time, ms. */
  readonly sentAt: number;
  /** The host whose task has responded; absent if the request has failed. */
  readonly host?: string;
}

/** Ends the traffic, and returns its requests. */
type Stop = () => Promise<readonly Request[]>;

export const isFailed = ({ host }: Request): boolean => host === undefined;

/** The last arguments of `docker service create` for a server that responds with its host's name. */
export const serverArgs = (system: System): readonly string[] => [
  '--network=net',
  // Swarm's virtual IPs need IPVS, which not every kernel has
  `--endpoint-mode=${system === 'swarm' ? 'dnsrr' : 'vip'}`,
  '--env=NODE={{.Node.Hostname}}',
  SLEEP,
  'sh',
  '-c',
  'echo node=$NODE >/www/name; exec start-web',
];

/** Each request resolves the name and opens a connection. Busybox would need a process for each. */
const prelude = String.raw`
const { once } = require('events');
const resolver = new (require('dns').promises.Resolver)({ timeout: 1000, tries: 1 });
resolver.setServers([process.env.NAMESERVER]);
const [count, ...services] = process.argv.slice(1);
const requests = [];
const stopped = once(process.stdin.resume(), 'end');
process.once('beforeExit', () => console.log(JSON.stringify(requests)));
async function open(service, timeoutMs) {
  const request = { service, sentAt: Date.now() };
  requests.push(request);
  const addresses = await resolver.resolve4(service);
  const socket = require('net').connect(80, addresses[Math.floor(Math.random() * addresses.length)]);
  setTimeout(() => socket.destroy(new Error('timeout')), timeoutMs).unref();
  let response = '';
  socket.on('error', () => {}).on('data', (data) => (request.host = /node=(\w+)\n/.exec((response += data))?.[1]));
  await once(socket, 'connect');
  return socket;
}`;

const steady = String.raw`${prelude}
const send = (service) => open(service, 2000).then((socket) => socket.write('GET /name HTTP/1.0\r\n\r\n'), () => {});
const timer = setInterval(() => services.forEach(send), 1000 / count);
stopped.then(() => clearInterval(timer));
console.log('ready');`;

const held = String.raw`${prelude}
(async () => {
  const sockets = [];
  for (const service of services) for (let n = 0; n < count; n++) sockets.push(await open(service, 60000));
  const send = (line) => sockets.forEach((socket) => socket.write(line + '\r\n'));
  send('GET /name HTTP/1.0');
  const timer = setInterval(send, 1000, 'Accept: text/plain');
  console.log('ready');
  await stopped;
  clearInterval(timer);
  send('');
})();`;

export class Client {
  readonly #enter: readonly string[];

  private constructor(enter: readonly string[]) {
    this.#enter = enter;
  }

  /** Creates the network on a manager. The client's container is not a task, so that no orchestrator stops it. */
  static async start(system: System, host: Host): Promise<Client> {
    const api = endpointOf(system, host);
    await api.mustDocker('network', 'create', '--driver=overlay', '--attachable', 'net');
    const id = await api.mustDocker('run', '--detach', '--network=net', SLEEP);
    const pid = await host.engine.mustDocker('inspect', '--format={{.State.Pid}}', id);
    const resolvConf = await host.engine.mustDocker('exec', id, 'cat', '/etc/resolv.conf');
    const variable = `NAMESERVER=${/^nameserver (.+)/m.exec(resolvConf)?.[1]}`;
    return new Client([...host.engine.enter, 'nsenter', '-t', pid, '-n', 'env', variable]);
  }

  /** Sends `perS` requests a second to each service. A request fails after 2 s. */
  send(perS: number, ...services: readonly string[]): Promise<Stop> {
    return this.#run(steady, perS, services);
  }

  /** Opens `count` connections to each service, whose requests get a header a second until the end. The server allows a minute. */
  hold(count: number, ...services: readonly string[]): Promise<Stop> {
    return this.#run(held, count, services);
  }

  /** Waits until tasks on so many hosts respond, and no request fails. */
  untilServed(service: string, hosts: number): Promise<void> {
    const isServed = async (): Promise<boolean> => {
      const stop = await this.send(50, service);
      await sleep(150 * hosts);
      const requests = await stop();
      return !requests.some(isFailed) && new Set(requests.map(({ host }) => host)).size === hosts;
    };
    return until(isServed, 10_000, `responses of ${service} from ${hosts} hosts`);
  }

  async #run(script: string, count: number, services: readonly string[]): Promise<Stop> {
    const [program = '', ...args] = this.#enter;
    const child = spawn(
      program,
      [...args, process.execPath, '-e', script, `${count}`, ...services],
      {
        stdio: ['pipe', 'pipe', 'inherit'],
      },
    );
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const nextLine = async (): Promise<string> => {
      const line = await lines.next();
      if (line.done) throw new Error('the client has exited');
      return line.value;
    };
    await nextLine();
    return async () => {
      child.stdin.end();
      return JSON.parse(await nextLine()) as readonly Request[];
    };
  }
}
