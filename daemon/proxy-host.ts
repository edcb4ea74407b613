import { once } from 'node:events';
import { chown, mkdir, stat } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { join } from 'node:path';
import writeFileAtomic from 'write-file-atomic';
import type { FileOwner } from '../actors/agent/ports/hooks.ts';
import type { ProxyConfig, ProxyHost } from '../actors/agent/ports/proxy.ts';
import { challengePort, proxyFiles } from '../domain/model/proxy.ts';
import { challengePath, traefikConfig } from '../domain/proxy/traefik.ts';
import { ifMissing } from '../lib/missing.ts';

const connectionsMax = 256;
const idleMs = 5_000;

/** Writes Traefik's configuration, and responds to the ACME challenges that it forwards. */
export class TraefikHost implements ProxyHost {
  readonly #dirOf: (taskId: string) => string;
  #responder:
    | { readonly key: string; readonly server: Server; readonly ready: Promise<unknown> }
    | undefined;

  /** @param taskDir a task's directory in memory, which is removed with the task */
  constructor(taskDir: (taskId: string) => string) {
    this.#dirOf = (taskId) => join(taskDir(taskId), 'proxy');
  }

  async prepare(taskId: string, root: FileOwner): Promise<string> {
    const dir = this.#dirOf(taskId);
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await chown(dir, root.uid + proxyFiles.user, root.gid + proxyFiles.user);
    return dir;
  }

  async write(taskIds: readonly string[], { sites, gateway }: ProxyConfig): Promise<void> {
    const text = traefikConfig(sites, `${gateway}:${challengePort}`);
    for (const id of taskIds) await replaceIn(this.#dirOf(id), text).catch(ifMissing(undefined));
  }

  async listen({ gateway, thumbprint }: ProxyConfig): Promise<void> {
    const key = `${gateway} ${thumbprint}`;
    if (this.#responder?.key !== key) {
      this.close();
      const server = challengeServer(thumbprint).listen(challengePort, gateway);
      this.#responder = { key, server, ready: once(server, 'listening') };
    }
    await this.#responder.ready.catch((error: NodeJS.ErrnoException) => {
      this.close();
      if (error.code !== 'EADDRNOTAVAIL') throw error;
    });
  }

  close(): void {
    this.#responder?.server.close().closeAllConnections();
    this.#responder = undefined;
  }
}

async function replaceIn(dir: string, text: string): Promise<void> {
  const { uid, gid } = await stat(dir);
  await writeFileAtomic(join(dir, proxyFiles.name), text, {
    mode: 0o600,
    chown: { uid, gid },
    fsync: false,
  });
}

/** The response is valid only for orders of the swarm's own account, so every token gets one. */
function challengeServer(thumbprint: string): Server {
  const server = createServer({ requestTimeout: idleMs }, ({ url = '' }, res) => {
    const token = new RegExp(challengePath).exec(url)?.[1];
    res
      .writeHead(token ? 200 : 404, { 'content-type': 'text/plain' })
      .end(token && `${token}.${thumbprint}`);
  });
  server.maxConnections = connectionsMax;
  return server.setTimeout(idleMs);
}
