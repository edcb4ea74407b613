// Programs as clients of the bus, with keys from `natswarm client create`.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect, type NatsConnection, type NodeConnectionOptions } from 'nats';
import { Swarm } from '../../sdk/mod.ts';
import { builtEntry } from './daemon.ts';
import { run } from './engine.ts';
import type { OneManager } from './one-manager.ts';

/**
 * Lets a program in; answers the folder with its certificate.
 * @param socket of a manager's API
 */
export async function letIn(
  socket: string,
  dir: string,
  name: string,
  ...rights: readonly string[]
): Promise<string> {
  const identity = join(dir, name);
  const asked = ['client', 'create', name, identity, '--host', `unix://${socket}`, '--allow'];
  const { code, stderr } = await run([process.execPath, builtEntry, ...asked, ...rights]);
  const unexpected = stderr.replace(/^Warning: .* root on every node.*\n/, '');
  if (code !== 0 || unexpected !== '') throw new Error(`client ${name}: ${stderr}`);
  return identity;
}

/** Connects with a NATS client alone. */
export async function connectPlain(
  identity: string,
  options: NodeConnectionOptions = {},
): Promise<{ readonly id: string; readonly bus: NatsConnection }> {
  const file = (name: string): Promise<string> => readFile(join(identity, name), 'utf8');
  const known = JSON.parse(await file('client.json')) as { id: string; servers: string[] };
  const tls = {
    cert: await file('cert.pem'),
    key: await file('key.pem'),
    ca: await file('ca.pem'),
  };
  const bus = await connect({
    ...options,
    servers: known.servers,
    inboxPrefix: `_INBOX_${known.id}`,
    tls: { ...tls, servername: 'swarm-manager' } as typeof tls,
  });
  return { id: known.id, bus };
}

/** Programs that use a swarm through the SDK. A test that fails leaves its own open: they are closed together. */
export class Programs {
  readonly #manager: Pick<OneManager, 'daemon' | 'dir'>;
  readonly #open: Swarm[] = [];

  constructor(manager: Pick<OneManager, 'daemon' | 'dir'>) {
    this.#manager = manager;
  }

  async letIn(name: string, ...rights: readonly string[]): Promise<Swarm> {
    const { daemon, dir } = this.#manager;
    const swarm = await Swarm.connect(await letIn(daemon.socket, dir, name, ...rights));
    this.#open.push(swarm);
    return swarm;
  }

  async close(): Promise<void> {
    await Promise.all(this.#open.map((swarm) => swarm.close()));
  }
}
