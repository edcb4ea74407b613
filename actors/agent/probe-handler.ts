import type { BusMessage } from '../../bus/ports.ts';
import {
  portsRequestFrom,
  type ProbeRequest,
  probeRequestFrom,
  tunnelRequestFrom,
  usageRequestFrom,
} from '../../bus/probe-bodies.ts';
import { respond } from '../../bus/wire-fault.ts';
import { Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import { type ProbeUrl, probeUrlIn } from '../../domain/spec/probe-url.ts';
import type { MeasuredTask } from '../../domain/monitoring/usage/node-sums.ts';
import type { HostListeners, NodeTunnel } from './ports/networks.ts';

export interface ProbeResponse {
  readonly status: number;
  readonly text: string;
  /** Whether the probe got no response (`isSilent`) or was closed (`isClosed`). Only a route's probe sets them. */
  readonly isSilent?: boolean;
  readonly isClosed?: boolean;
}

/** Requests a URL from inside the network namespace of a task on this node. Times out within a minute. */
export type Probe = (
  taskId: string,
  url: ProbeUrl,
  route?: ProbeRequest['route'],
) => Promise<ProbeResponse>;

interface Meter {
  measure(): Promise<readonly MeasuredTask[]>;
}

const runningMax = { urls: limits.probesMax, routes: limits.routeProbesMax } as const;

/**
 * Handles four kinds of checks that managers run on this node:
 * - Ports: which of these ports do the host's own programs listen on? It is asked before a port is published.
 * - Usage: how much CPU and memory does each task use?
 * - Tunnel: does the network tunnel reach these nodes, and how is its traffic sent?
 * - URL: how does a task respond to an HTTP request? It is asked during an update, and for backends of the HTTPS proxy.
 */
export class ProbeHandler {
  readonly #probe: Probe;
  readonly #host: (HostListeners & NodeTunnel) | undefined;
  readonly #meter: Meter | undefined;
  /** Running probes by kind. They are counted separately, so that tasks that hang behind the proxy cannot fail an update's checks. */
  readonly #running = { urls: 0, routes: 0 };

  constructor(probe: Probe, host?: HostListeners & NodeTunnel, meter?: Meter) {
    this.#probe = probe;
    this.#host = host;
    this.#meter = meter;
  }

  /** Handles one request and replies with the result or the error. Never rejects. */
  handle({ body, reply }: Pick<BusMessage, 'body' | 'reply'>): Promise<void> {
    return respond(reply, async () => {
      // Each parser returns undefined for the other kinds of requests.
      const { ports } = portsRequestFrom(body) ?? {};
      if (ports !== undefined) return { held: (await this.#host?.heldPorts(ports)) ?? [] };

      if (usageRequestFrom(body) !== undefined && this.#meter !== undefined) {
        const measured = await this.#meter.measure();
        return { tasks: measured.map(({ task, used }) => ({ id: task.id, ...used })) };
      }

      const tunnelRequest = tunnelRequestFrom(body);
      if (tunnelRequest !== undefined && this.#host !== undefined) {
        if (tunnelRequest.tunnel === 'probe') return this.#host.probeTunnel(tunnelRequest.peers);
        return { mode: await this.#host.trafficMode() };
      }

      const urlRequest = probeRequestFrom(body);
      const url = urlRequest && probeUrlIn(urlRequest.url);
      if (urlRequest === undefined || url === undefined)
        throw new Fault('InvalidArgument', 'not a request for an address');
      // `route` is set if the probe tests a backend of the HTTPS proxy, rather than the URL of an update check.
      const { taskId, route } = urlRequest;
      const kind = route ? 'routes' : 'urls';
      this.#requireCapacity(kind);
      this.#running[kind] += 1;
      try {
        // The response's body is not sent to the manager.
        const { text: _, ...outcome } = await this.#probe(taskId, url, route);
        return outcome;
      } finally {
        this.#running[kind] -= 1;
      }
    });
  }

  #requireCapacity(kind: keyof typeof runningMax): void {
    if (this.#running[kind] >= runningMax[kind])
      throw new Fault(
        'ResourceExhausted',
        'the node has reached its limit of concurrent URL checks',
      );
  }
}
