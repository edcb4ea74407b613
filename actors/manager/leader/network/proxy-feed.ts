import type { BusMessage } from '../../../../bus/ports.ts';
import {
  type ChecksReport,
  checksReportFrom,
  type SitesRequest,
  sitesRequestFrom,
  type SitesReply,
} from '../../../../bus/proxy-bodies.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { respond, wireFault } from '../../../../bus/wire-fault.ts';
import { reportsDelayedFault } from '../../../../domain/common/disk-space.ts';
import { Fault } from '../../../../domain/common/errors.ts';
import { proxyId } from '../../../../domain/model/proxy.ts';
import { isLiveOnNode } from '../../../../domain/model/task-phase.ts';
import { frontSettingsOf } from '../../../../domain/proxy/arguments.ts';
import { isBackendDue } from '../../../../domain/proxy/backends.ts';
import { sitesChecked } from '../../../../domain/proxy/checks.ts';
import { proxyNetworkNamed, proxyNetworkNames } from '../../../../domain/proxy/service.ts';
import { SiteLog } from '../../../../domain/proxy/site-log.ts';
import { affectsSites, sitesOf } from '../../../../domain/proxy/sites.ts';
import { isWanted } from '../../../../domain/common/task-state.ts';
import { ChangeSignal } from '../../../../lib/async.ts';
import { pause } from '../../../../lib/clock.ts';
import { background } from '../../../../lib/report.ts';
import type { ActorSpec } from '../../../../supervisors/child.ts';
import { asyncChild } from '../../../../supervisors/run.ts';
import { Admission, type AdmissionPorts } from '../dispatch/admission.ts';
import type { TermPorts } from '../ports.ts';

type ProxyFeedPorts = AdmissionPorts & Pick<TermPorts, 'term' | 'diskSpace'>;

/** Changes and requests within this time are handled together, ms. */
const settleMs = 20;

/** Returns the leader's actor that runs a `ProxyFeed`. */
export const proxyFeedPart = (ports: ProxyFeedPorts): ActorSpec => ({
  id: 'proxy-feed',
  ...asyncChild((scope) => new ProxyFeed(ports).run(scope)),
});

/** Serves routes and certificates to the nodes that run a proxy, by long polling, and records their checks. */
export class ProxyFeed {
  readonly #ports: ProxyFeedPorts;
  /** Identifies this feed. Site versions are valid only within one feed, so a node that last polled another feed gets all sites again. */
  readonly #id: string;
  /** The sites (the host names that the proxies serve), with the versions of their changes. */
  readonly #sites = new SiteLog();
  /** The newest poll of each node, until it gets a response. */
  readonly #openPolls = new Map<string, SitesRequest & Pick<BusMessage, 'reply'>>();
  readonly #changes = new ChangeSignal();
  /** Whether `#sites` must be rebuilt from the store. */
  #isStale = true;

  constructor(ports: ProxyFeedPorts) {
    this.#ports = ports;
    this.#id = [ports.term.generation, ports.term.epoch, ports.clock.now()].join('/');
  }

  async run(scope: AbortSignal): Promise<void> {
    const { clock, committer, replica, mayServe } = this.#ports;
    const subscriptions = [
      new Admission(this.#ports).listen('sites', (message) => this.#onMessage(message)),
      replica.watch((applied) => {
        if (replica.store.count('proxy') === 0 || !applied.some(affectsSites)) return;
        this.#isStale = true;
        this.#changes.notify();
      }),
    ];
    try {
      while (!scope.aborted) {
        // Responses wait while a service that was just written is about to get its first backend task. The proxies keep their old
        // configuration meanwhile, in which another service may still serve the route.
        const awaitsBackend = this.#isStale && isBackendDue(replica.store, committer.now());
        if (mayServe() && !awaitsBackend) this.#respond();
        if (!awaitsBackend) await this.#changes.next(scope);
        await pause(clock, settleMs, scope);
      }
    } finally {
      for (const unsubscribe of subscriptions) unsubscribe();
    }
  }

  /** Handles a node's message, which is either a report of its proxy's checks or a poll for changed sites. */
  #onMessage({ subject, body, reply }: BusMessage): void {
    const nodeId = subjects.agentOf(subject);
    const checks = checksReportFrom(body);
    if (checks) {
      const recorded = respond(reply, () => this.#recordChecks(nodeId, checks));
      return background(recorded, this.#ports.report, 'site_checks_not_recorded');
    }
    const request = sitesRequestFrom(body);
    if (request === undefined || reply === undefined) return;
    this.#openPolls.set(nodeId, { ...request, reply });
    this.#changes.notify();
  }

  async #recordChecks(nodeId: string, { taskId, checked }: ChecksReport): Promise<void> {
    if (this.#ports.diskSpace() !== 'enough') throw reportsDelayedFault();
    await this.#ports.committer.propose((view) => ({
      changes: sitesChecked(view, nodeId, taskId, checked),
      result: undefined,
    }));
  }

  /** Responds to each open poll for which there are changes. The other polls stay open. */
  #respond(): void {
    for (const [nodeId, { reply, ...request }] of this.#openPolls) {
      const response = this.#runsProxy(nodeId)
        ? this.#pageFor(request)
        : { ok: false, error: wireFault(new Fault('NotFound', 'this node runs no proxy')) };
      if (response === undefined) continue;
      this.#openPolls.delete(nodeId);
      reply?.(response);
    }
  }

  #runsProxy(nodeId: string): boolean {
    const { store } = this.#ports.replica;
    const tasks = store.tasksOfService(store.get('proxy', proxyId)?.serviceId ?? '');
    return [...tasks].some(
      (task) => task.nodeId === nodeId && isLiveOnNode(task) && isWanted(task.desired),
    );
  }

  /**
   * Returns the next changes for a node, after rebuilding `#sites` if it is stale. Returns undefined if nothing has changed, or if the ACME
   * account or the proxy network is not ready.
   */
  #pageFor({ feed, version }: SitesRequest): SitesReply | undefined {
    const { store } = this.#ports.replica;
    const thumbprint = store.get('proxy', proxyId)?.account?.thumbprint;
    const gateway = proxyNetworkNamed(store, proxyNetworkNames.plain)?.overlay?.gateway;
    if (thumbprint === undefined || gateway === undefined) return undefined;
    if (this.#isStale) this.#sites.update(sitesOf(store), frontSettingsOf(store));
    this.#isStale = false;
    const page = this.#sites.pageAfter(feed === this.#id ? version : 0);
    const { front } = this.#sites;
    return page && { ok: true, feed: this.#id, ...page, gateway, thumbprint, front };
  }
}
