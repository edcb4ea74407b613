// A real private registry (Debian's docker-registry) with the images of one application, and the fault that its row asks for.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../engine.ts';
import { build } from '../images.ts';
import { tools } from '../real-apps.ts';
import type { SiteSwarm } from '../sites.ts';
import type { PullFault } from './table.ts';

/** This flag lets an engine use HTTP with any registry on the test hosts' network. */
export const insecureRegistries = '--insecure-registry=10.77.0.0/16';
export const slowPullMs = 90_000;

const slowBytesPerMs = 10;
export const password = 'secret';
/** The bcrypt hash of `password`. The registry accepts no other kind. */
const passwordHash = '$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW';

export interface FaultyRegistry {
  imageOf(version: string): string;
  /** Starts the fault if it affects this version. The fault then stays. */
  beforeDeploy(version: string): void;
}

/** Replaces the registry's only user. The registry reads the file again when it has changed. */
export const setUser = (dir: string, user: string): void =>
  writeFileSync(join(dir, 'htpasswd'), `${user}:${passwordHash}\n`);

/** Starts the registry, and resolves with the path of its socket. */
export async function startServer(dir: string, signal: AbortSignal): Promise<string> {
  const socket = join(dir, 'socket');
  const configFile = join(dir, 'registry.yml');
  const config = {
    version: '0.1',
    storage: { filesystem: { rootdirectory: dir } },
    auth: { htpasswd: { realm: 'test', path: join(dir, 'htpasswd') } },
    http: { net: 'unix', addr: socket },
  };
  writeFileSync(configFile, JSON.stringify(config));
  const command = [`${tools}/bin/docker-registry`, 'serve', configFile];
  const child = spawn('setpriv', ['--pdeathsig=KILL', ...command], { stdio: 'ignore' });
  signal.addEventListener('abort', () => child.kill());
  await until(() => existsSync(socket), 5_000, 'docker-registry to listen');
  return socket;
}

/** Relays a TCP port to the registry's socket, and resolves with `HOST:PORT`. */
async function startRelay(
  host: string,
  socket: string,
  isSlow: () => boolean,
  signal: AbortSignal,
): Promise<string> {
  async function* throttle(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    for await (const chunk of chunks) {
      if (isSlow()) await sleep(chunk.length / slowBytesPerMs);
      yield chunk;
    }
  }
  const server = createServer((client) => {
    // Each direction ends by itself, so that delayed bytes still arrive after the registry has closed its side.
    const upstream = client.pipe(connect(socket));
    client.on('error', () => upstream.destroy());
    pipeline(upstream, throttle, client, () => upstream.destroy());
  });
  await once(server.listen({ host, port: 0, signal }), 'listening');
  return `${host}:${(server.address() as AddressInfo).port}`;
}

/** Starts a registry with images that no node has, and logs the swarm in. It runs until the signal is aborted. */
export async function startFaultyRegistry(
  { hosts, manager, visitorAddress }: SiteSwarm,
  fault: PullFault,
  signal: AbortSignal,
): Promise<FaultyRegistry> {
  const dir = mkdtempSync(join(hosts.dir, 'registry-'));
  let isSlow = false;
  setUser(dir, 'ci');
  const socket = await startServer(dir, signal);
  const address = await startRelay(visitorAddress, socket, () => isSlow, signal);
  const imageOf = (version: string): string => `${address}/app:${version}`;
  const isSlowVersion = (version: string): boolean => fault === 'slow' && version === '2';

  const docker = (...args: string[]): Promise<string> =>
    manager.engine.mustDocker(`--config=${dir}`, ...args);
  await docker('login', '--username=ci', `--password=${password}`, address);
  for (const version of fault === 'refused-login' ? ['1', '2', '3'] : ['1', '2']) {
    const image = imageOf(version);
    await build(manager, image, isSlowVersion(version) ? slowPullMs * slowBytesPerMs : undefined);
    await docker('push', image);
    await docker('rmi', image);
  }
  const login = ['registry', 'login', address, '-u', 'ci', '--password-stdin'];
  const { code, stderr } = await manager.daemon.natswarm({ input: password }, ...login);
  if (code !== 0) throw new Error(stderr);

  return {
    imageOf,
    beforeDeploy(version): void {
      if (isSlowVersion(version)) isSlow = true;
      if (fault === 'refused-login' && version === '3') setUser(dir, 'other');
    },
  };
}
