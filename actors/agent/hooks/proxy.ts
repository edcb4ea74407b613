import { type SitesAsk, sitesReplyFrom } from '../../../bus/proxy-bodies.ts';
import { subjects } from '../../../bus/subjects.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { proxyFiles, type Site } from '../../../domain/model/proxy.ts';
import { isWanted } from '../../../domain/task-state.ts';
import { ChangeSignal, Rounds, within } from '../../../lib/async.ts';
import { pause } from '../../../lib/clock.ts';
import type { UplinkPorts } from '../ports/agent.ts';
import { abortedError } from '../ports/executor.ts';
import type { ContainerHost, ContainerParts, TaskHook } from '../ports/hooks.ts';
import type { ProxyConfig, ProxyHost } from '../ports/proxy.ts';
import { shortErrorText } from '../task-status.ts';

/** How long a request waits for a change, and the pauses before the next one, ms. Traefik parses all sites after each write. */
const pollMs = { wait: 2_000, pause: 100, pausePerSite: 0.5 } as const;
const nothing: SitesAsk = { feed: '', version: 0 };

/** Keeps the configuration of this node's proxy up to date. Without a leader, the proxy keeps the last one. */
export class ProxyHook implements TaskHook {
  readonly #ports: UplinkPorts;
  readonly #load: () => Promise<ProxyHost>;
  #host: Promise<ProxyHost> | undefined;
  readonly #tasks = new Set<string>();
  readonly #changes = new ChangeSignal();
  readonly #writes = new Rounds(async () => {
    const host = await this.#loaded();
    if (this.#config) await host.write([...this.#tasks], this.#config);
  });
  #position = nothing;
  #sites = new Map<string, Site>();
  #config: ProxyConfig | undefined;

  constructor(ports: UplinkPorts, load: () => Promise<ProxyHost>) {
    this.#ports = ports;
    this.#load = load;
  }

  async assigned({ id, proxyRole, desired }: Task): Promise<void> {
    if (proxyRole === 'proxy' && isWanted(desired)) this.#add(id);
  }

  async prepare(
    { id, proxyRole }: Task,
    { root }: ContainerHost,
    scope: AbortSignal,
  ): Promise<ContainerParts> {
    if (proxyRole !== 'proxy') return {};
    const source = await (await this.#loaded()).prepare(id, root);
    this.#add(id);
    while (this.#config === undefined) {
      await this.#changes.next(scope);
      if (scope.aborted) throw abortedError();
    }
    await this.#writes.next();
    return { files: [{ source, target: proxyFiles.dir }] };
  }

  async starting({ id }: Task): Promise<void> {
    if (this.#tasks.has(id)) await this.#listen();
  }

  async stopping({ id }: Task): Promise<void> {
    this.#tasks.delete(id);
  }

  async removed(taskId: string): Promise<void> {
    this.#tasks.delete(taskId);
  }

  /** The agent's part `proxy`. */
  async run(scope: AbortSignal): Promise<void> {
    const { clock, log } = this.#ports;
    while (!scope.aborted) {
      if (this.#tasks.size === 0) await this.#changes.next(scope);
      while (this.#tasks.size > 0 && !scope.aborted)
        await this.#poll(scope).catch(async (error: unknown) => {
          log('proxy_not_configured', { error: shortErrorText(error) }, 'warn');
          this.#position = nothing;
          await pause(clock, pollMs.wait, scope);
        });
      [this.#position, this.#sites, this.#config] = [nothing, new Map(), undefined];
      await this.#host?.then(
        (host) => host.close(),
        () => (this.#host = undefined),
      );
    }
  }

  async #poll(scope: AbortSignal): Promise<void> {
    const { bus, nodeId, clock } = this.#ports;
    const request = bus.request(subjects.agent(nodeId, 'sites'), this.#position, pollMs.wait);
    // no response: no change, or no leader
    const reply = await within(scope, request).then(sitesReplyFrom, () => undefined);
    if (reply?.ok !== true) return pause(clock, reply ? pollMs.wait : pollMs.pause, scope);
    const { feed, version, changed, hosts, gateway, thumbprint } = reply;
    this.#position = { feed, version };
    for (const site of changed) this.#sites.set(site.host, site);
    if (hosts === undefined) return;
    const sites = hosts.toSorted().flatMap((host) => this.#sites.get(host) ?? []);
    this.#sites = new Map(sites.map((site) => [site.host, site]));
    this.#config = { sites, gateway, thumbprint };
    this.#changes.notify();
    await this.#writes.next();
    await this.#listen();
    await pause(clock, pollMs.pause + sites.length * pollMs.pausePerSite, scope);
  }

  #add(taskId: string): void {
    this.#tasks.add(taskId);
    this.#changes.notify();
  }

  async #listen(): Promise<void> {
    const host = await this.#loaded();
    if (this.#config) await host.listen(this.#config);
  }

  #loaded(): Promise<ProxyHost> {
    return (this.#host ??= this.#load());
  }
}
