import { once } from 'node:events';
import { chown, mkdir, stat } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { join } from 'node:path';
import writeFileAtomic from 'write-file-atomic';
import type { FileOwner } from '../../actors/agent/ports/hooks.ts';
import type { ProxyConfig, ProxyHost, RoutedTask } from '../../actors/agent/ports/proxy.ts';
import type { Task } from '../../domain/model/objects.ts';
import { challengePort, proxyFiles, type Site } from '../../domain/model/proxy.ts';
import type { CheckedSite } from '../../domain/proxy/checks.ts';
import { awaitedBackends, challengePath, traefikConfig } from '../../domain/proxy/traefik.ts';
import { sameData } from '../../domain/common/same-data.ts';
import { taskSandbox } from '../../engine/engine-facts.ts';
import { ifMissing } from '../../lib/missing.ts';
import { untilDone } from '../../lib/scopes.ts';
import { dialerIn } from '../task-network.ts';
import { holdConnectionsIn } from './held-connections.ts';
import { cutSilent, peersIn } from './lost-backends.ts';
import { SiteProbe, tasksIn } from './site-probe.ts';
import { RoutedSandbox } from './routed-sandbox.ts';

const connectionsMax = 256;
const idleMs = 5_000;

/**
 * The daemon's side of the HTTPS proxy (Traefik) on this node. It writes Traefik's configuration, responds to the ACME challenges that
 * Traefik forwards, and checks that the sites work. Every `taskId` here is that of a proxy task. A backend is a task that gets requests.
 */
export class TraefikHost implements ProxyHost {
  readonly #dirOf: (taskId: string) => string;
  readonly #engineSocket: string;
  /** The configuration's version. It starts at the current time, so that it keeps rising across restarts of the daemon. */
  #version = Date.now();
  /** The `ADDRESS:PORT` of each task that is a backend. Virtual IPs are left out, because probing one would count as traffic. */
  #backends: ReadonlySet<string> = new Set();
  /** The tasks that are no longer backends, but to which the proxy may still have connections. */
  #formerBackends = new Set<string>();
  /** The backends that are not ready yet. Hold rules in the proxy's network make connections to them wait instead of being refused. */
  #awaitedBackends: readonly string[] = [];
  /** The backends for which hold rules are installed, by the ID of the proxy task. */
  readonly #heldBackendsByTask = new Map<string, readonly string[]>();
  /** The URLs of the backends whose protocol was verified. */
  readonly #verifiedUrls = new Set<string>();
  /** The ACME challenge responder, from `listen` until `close`. `key` names the address and the account that it was started for. */
  #responder:
    | { readonly key: string; readonly server: Server; readonly ready: Promise<unknown> }
    | undefined;

  /** Creates the host. `taskDir` returns a task's in-memory directory, which is removed with the task. */
  constructor(taskDir: (taskId: string) => string, engineSocket: string) {
    this.#engineSocket = engineSocket;
    this.#dirOf = (taskId) => join(taskDir(taskId), 'proxy');
  }

  /** Creates the directory for a proxy task's configuration, owned by the proxy's user, and returns its path. */
  async prepare(taskId: string, root: FileOwner): Promise<string> {
    const dir = this.#dirOf(taskId);
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await chown(dir, root.uid + proxyFiles.user, root.gid + proxyFiles.user);
    return dir;
  }

  /** Writes a new version of the configuration for each proxy task, and updates the backend lists and the tasks' hold rules. */
  async write(taskIds: readonly string[], { sites, front, gateway }: ProxyConfig): Promise<void> {
    this.#replaceBackends(new Set(sites.flatMap(({ routes }) => routes.flatMap(tasksIn))));
    this.#version += 1;
    const text = traefikConfig(sites, front, `${gateway}:${challengePort}`, this.#version);
    this.#awaitedBackends = awaitedBackends(sites);
    for (const id of this.#heldBackendsByTask.keys())
      if (!taskIds.includes(id)) this.#heldBackendsByTask.delete(id);
    for (const id of taskIds) {
      // The routes must be written even if the engine is unreachable. The next check retries the hold rules.
      await this.#updateHoldRules(id).catch(() => undefined);
      await writeConfigFile(this.#dirOf(id), text).catch(ifMissing(undefined));
    }
  }

  /** Sets the current backends. Those that are gone become former backends, and their protocol no longer counts as verified. */
  #replaceBackends(backends: ReadonlySet<string>): void {
    for (const one of this.#backends) if (!backends.has(one)) this.#formerBackends.add(one);
    this.#backends = backends;
    for (const url of this.#verifiedUrls) {
      const backend = url.replace(/^.*\//m, '');
      if (!backends.has(backend)) this.#verifiedUrls.delete(url);
    }
  }

  /** Updates a proxy task's hold rules if the awaited backends have changed. */
  async #updateHoldRules(taskId: string): Promise<void> {
    const awaited = this.#awaitedBackends;
    if (sameData(awaited, this.#heldBackendsByTask.get(taskId))) return;
    const namespace = await this.#namespaceOf(taskId);
    if (namespace === undefined) return;
    await holdConnectionsIn(namespace, awaited);
    this.#heldBackendsByTask.set(taskId, awaited);
  }

  /** Starts the ACME challenge responder on the gateway address, or restarts it if that address or the ACME account has changed. */
  async listen({ gateway, thumbprint }: ProxyConfig): Promise<void> {
    const key = `${gateway} ${thumbprint}`;
    if (this.#responder?.key !== key) {
      this.close();
      const server = challengeServer(thumbprint).listen(challengePort, gateway);
      this.#responder = { key, server, ready: once(server, 'listening') };
    }
    await this.#responder.ready.catch((error: NodeJS.ErrnoException) => {
      this.close();
      // This machine does not have the gateway address at present. The next call tries again.
      if (error.code !== 'EADDRNOTAVAIL') throw error;
    });
  }

  /** Updates a proxy task's hold rules, and probes the sites from its network namespace. Returns [] if the task has no namespace. */
  async check(
    taskId: string,
    sites: readonly Site[],
    scope: AbortSignal,
  ): Promise<readonly CheckedSite[]> {
    const version = this.#version;
    await this.#updateHoldRules(taskId);
    const namespace = await this.#namespaceOf(taskId);
    if (namespace === undefined) return [];
    return untilDone(scope, (stepScope) =>
      new SiteProbe(dialerIn(namespace, stepScope), this.#verifiedUrls).check(sites, version),
    );
  }

  /** Closes a proxy task's connections to backends whose hosts no longer respond, and resolves with those backends. */
  async cutLost(taskId: string, scope: AbortSignal): Promise<readonly string[]> {
    const namespace = await this.#namespaceOf(taskId);
    if (namespace === undefined) return [];
    const peers = await peersIn(namespace);
    this.#formerBackends = new Set([...this.#formerBackends].filter((one) => peers.has(one)));
    const tasks = [...peers].filter(
      (one) => this.#backends.has(one) || this.#formerBackends.has(one),
    );
    return untilDone(scope, (stepScope) => cutSilent(namespace, tasks, stepScope));
  }

  routed(task: Task): RoutedTask {
    return new RoutedSandbox(this.#engineSocket, task);
  }

  async #namespaceOf(taskId: string): Promise<string | undefined> {
    return (await taskSandbox(this.#engineSocket, taskId))?.namespace;
  }

  close(): void {
    this.#responder?.server.close().closeAllConnections();
    this.#responder = undefined;
  }
}

async function writeConfigFile(dir: string, text: string): Promise<void> {
  const { uid, gid } = await stat(dir);
  await writeFileAtomic(join(dir, proxyFiles.name), text, {
    mode: 0o600,
    chown: { uid, gid },
    fsync: false,
  });
}

/** Creates the ACME HTTP-01 responder. It accepts any token that Traefik forwards, as responses are valid only for the swarm's account. */
function challengeServer(thumbprint: string): Server {
  const server = createServer({ requestTimeout: idleMs }, ({ url = '' }, res) => {
    // oxlint-disable-next-line regex/linear-time -- the pattern is anchored, and its only quantifier is bounded
    const token = new RegExp(challengePath).exec(url)?.[1];
    res
      .writeHead(token ? 200 : 404, { 'content-type': 'text/plain' })
      .end(token && `${token}.${thumbprint}`);
  });
  server.maxConnections = connectionsMax;
  return server.setTimeout(idleMs);
}
