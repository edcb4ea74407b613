import { type SitesRequest, sitesReplyFrom } from '../../../bus/proxy-bodies.ts';
import { subjects } from '../../../bus/subjects.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { proxyFiles, type Site } from '../../../domain/model/proxy.ts';
import { RemovedSites } from '../../../domain/proxy/site-log.ts';
import { sameData } from '../../../domain/common/same-data.ts';
import { isWanted } from '../../../domain/common/task-state.ts';
import { ChangeSignal, Rounds, within } from '../../../lib/async.ts';
import { pause } from '../../../lib/clock.ts';
import { background } from '../../../lib/report.ts';
import type { UplinkPorts } from '../ports/agent.ts';
import { abortedError } from '../ports/executor.ts';
import type { ContainerHost, ContainerParts, TaskHook } from '../ports/hooks.ts';
import type { ProxyConfig, ProxyHost } from '../ports/proxy.ts';
import { checkProxy } from '../proxy-checks.ts';
import { shortErrorText } from '../task-status.ts';

/**
 * Timing of the long poll, ms. `wait` is how long a request waits for a change. The pause before the next request grows with the number
 * of sites, because Traefik parses all sites after each write.
 */
const pollMs = { wait: 2_000, pause: 100, pausePerSite: 0.5 } as const;
const initialPosition: SitesRequest = { feed: '', version: 0 };

/**
 * Keeps the configuration of this node's HTTPS proxy (Traefik) up to date, and checks it. A "site" is a host name that the proxy serves.
 * Without a leader, the proxy keeps its last configuration.
 *
 * The class has two sides:
 * - As a task hook, it tracks this node's proxy tasks. `prepare` delays a proxy's container until its configuration is written, and
 *   `started` begins the checks of its sites.
 * - `run` long-polls the leader for changed sites while there is a proxy task, and writes each complete configuration to the files.
 */
export class ProxyHook implements TaskHook {
  readonly #ports: UplinkPorts;
  readonly #loadHost: () => Promise<ProxyHost>;
  #host: Promise<ProxyHost> | undefined;
  /** IDs of this node's proxy tasks. */
  readonly #proxyTaskIds = new Set<string>();
  /** The check loops of running proxies, by task ID. */
  readonly #checks = new Map<string, AbortController>();
  readonly #changes = new ChangeSignal();
  /** Writes the configuration files, one write at a time. All calls of `next` during a write are served by one further write. */
  readonly #writes = new Rounds(async () => {
    const host = await this.host();
    const config = this.#config;
    if (config === undefined) return;
    await host.write([...this.#proxyTaskIds], config);
    this.#writtenSites = config.sites;
    this.#changes.notify();
  });
  /** The last version of the sites that this node has received. Versions are valid within one `feed`, which changes with the leader. */
  #position = initialPosition;
  /** The sites that the leader has sent, by host name. */
  #sites = new Map<string, Site>();
  /** Removed sites stay configured for a while, because a deploy that moves a domain may remove its route before it adds the new one. */
  #removedSites = new RemovedSites();
  /** The latest complete configuration, which includes the recently removed sites. Undefined until the leader has sent all sites. */
  #config: ProxyConfig | undefined;
  /** The sites in the last configuration that was written to the files. The check loops test these sites. */
  #writtenSites: readonly Site[] = [];

  constructor(ports: UplinkPorts, load: () => Promise<ProxyHost>) {
    this.#ports = ports;
    this.#loadHost = load;
  }

  async assigned(task: Task): Promise<void> {
    if (task.proxyRole !== 'proxy' || !isWanted(task.desired)) return;
    this.#addProxyTask(task.id);
    if (task.status.state === 'running') await this.started(task);
  }

  async prepare(
    { id, proxyRole }: Task,
    { root }: ContainerHost,
    scope: AbortSignal,
  ): Promise<ContainerParts> {
    if (proxyRole !== 'proxy') return {};
    const source = await (await this.host()).prepare(id, root);
    this.#addProxyTask(id);
    while (this.#config === undefined) {
      await this.#changes.next(scope);
      if (scope.aborted) throw abortedError();
    }
    await this.#writes.next();
    return { files: [{ source, target: proxyFiles.dir }] };
  }

  async starting({ id }: Task): Promise<void> {
    if (this.#proxyTaskIds.has(id)) await this.#serveChallenges();
  }

  /** Starts the checks again, because the leader may have lost their results. */
  async started({ id }: Task): Promise<void> {
    if (!this.#proxyTaskIds.has(id)) return;
    const scope = new AbortController();
    this.#checks.get(id)?.abort();
    this.#checks.set(id, scope);
    const sites = (): readonly Site[] => this.#writtenSites;
    const ports = { ...this.#ports, host: await this.host(), sites, changes: this.#changes };
    background(checkProxy(ports, id, scope.signal), ports.log, 'proxy_not_checked');
  }

  stopping({ id }: Task): Promise<void> {
    return this.removed(id);
  }

  async removed(taskId: string): Promise<void> {
    this.#proxyTaskIds.delete(taskId);
    this.#checks.get(taskId)?.abort();
    this.#checks.delete(taskId);
  }

  close(): void {
    for (const scope of this.#checks.values()) scope.abort();
  }

  /** Polls the leader for the proxy's configuration while this node has a proxy task. Runs as the agent's `proxy` actor. */
  async run(scope: AbortSignal): Promise<void> {
    const { clock, log } = this.#ports;
    while (!scope.aborted) {
      if (this.#proxyTaskIds.size === 0) await this.#changes.next(scope);
      while (this.#proxyTaskIds.size > 0 && !scope.aborted)
        await this.#poll(scope).catch(async (error: unknown) => {
          log('proxy_not_configured', { error: shortErrorText(error) }, 'warn');
          this.#position = initialPosition;
          await pause(clock, pollMs.wait, scope);
        });
      // The last proxy task is gone, or this actor stops.
      this.#forgetSites();
      // An adapter that failed to load is forgotten, so that it is loaded again later.
      await this.#host?.then(
        (host) => host.close(),
        () => (this.#host = undefined),
      );
    }
  }

  #forgetSites(): void {
    this.#position = initialPosition;
    this.#sites = new Map();
    this.#config = undefined;
    this.#writtenSites = [];
    this.#removedSites = new RemovedSites();
  }

  /** Requests the next page of changed sites from the leader, and applies the configuration once it is complete. */
  async #poll(scope: AbortSignal): Promise<void> {
    const { bus, nodeId, clock } = this.#ports;
    const request = bus.request(subjects.agent(nodeId, 'sites'), this.#position, pollMs.wait);
    // The request times out if nothing has changed, or if there is no leader.
    const reply = await within(scope, request).then(sitesReplyFrom, () => undefined);
    if (reply?.ok !== true) {
      if (this.#config) await this.#expireRemoved(this.#config);
      return pause(clock, reply ? pollMs.wait : pollMs.pause, scope);
    }
    const { feed, version, changed, hosts, gateway, thumbprint, front = { trusted: [] } } = reply;
    this.#position = { feed, version };
    for (const site of changed) this.#sites.set(site.host, site);
    // Changes arrive in pages. Only the last one has `hosts`, the list of all sites, and completes the configuration.
    if (hosts === undefined) return;
    const sites = hosts.toSorted().flatMap((host) => this.#sites.get(host) ?? []);
    this.#removedSites.note(this.#sites.values(), new Set(hosts), clock.now());
    this.#sites = new Map(sites.map((site) => [site.host, site]));
    await this.#apply({ sites: this.#withRemoved(sites), front, gateway, thumbprint });
    await pause(clock, pollMs.pause + sites.length * pollMs.pausePerSite, scope);
  }

  /** Rewrites the configuration without the removed sites whose time is up. */
  async #expireRemoved(config: ProxyConfig): Promise<void> {
    const sites = this.#withRemoved(config.sites.filter(({ host }) => this.#sites.has(host)));
    if (!sameData(sites, config.sites)) await this.#apply({ ...config, sites });
  }

  #withRemoved(sites: readonly Site[]): readonly Site[] {
    return [...sites, ...this.#removedSites.at(this.#ports.clock.now())];
  }

  async #apply(config: ProxyConfig): Promise<void> {
    this.#config = config;
    this.#changes.notify();
    await this.#writes.next();
    await this.#serveChallenges();
  }

  #addProxyTask(taskId: string): void {
    this.#proxyTaskIds.add(taskId);
    this.#changes.notify();
  }

  /** Starts responding to ACME challenges, with which certificates are obtained. */
  async #serveChallenges(): Promise<void> {
    const host = await this.host();
    if (this.#config) await host.listen(this.#config);
  }

  /** Returns the adapter that writes the proxy's files and observes its containers. It is loaded on first use. */
  host(): Promise<ProxyHost> {
    return (this.#host ??= this.#loadHost());
  }
}
