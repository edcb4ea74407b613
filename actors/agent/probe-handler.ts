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

/** Handles managers' checks on this node: a URL during an update, ports before they are published, the tunnel, and task usage. */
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
      // Each parser returns undefined for other kinds of requests. `held` lists the ports on which the host's own programs listen.
      const { ports } = portsRequestFrom(body) ?? {};
      if (ports !== undefined) return { held: (await this.#host?.heldPorts(ports)) ?? [] };
      if (usageRequestFrom(body) !== undefined && this.#meter !== undefined) {
        const measured = await this.#meter.measure();
        return { tasks: measured.map(({ task, used }) => ({ id: task.id, ...used })) };
      }
      const request = tunnelRequestFrom(body);
      if (request !== undefined && this.#host !== undefined)
        return request.tunnel === 'probe'
          ? this.#host.probeTunnel(request.peers)
          : { mode: await this.#host.trafficMode() };
      const probeRequest = probeRequestFrom(body);
      const url = probeRequest && probeUrlIn(probeRequest.url);
      if (probeRequest === undefined || url === undefined)
        throw new Fault('InvalidArgument', 'not a request for an address');
      // `route` is set if the probe tests a backend of the HTTPS proxy, rather than the URL of an update check.
      const kind = probeRequest.route ? 'routes' : 'urls';
      if (this.#running[kind] >= runningMax[kind])
        throw new Fault(
          'ResourceExhausted',
          'the node has reached its limit of concurrent URL checks',
        );
      this.#running[kind] += 1;
      try {
        const { text: _, ...outcome } = await this.#probe(
          probeRequest.taskId,
          url,
          probeRequest.route,
        );
        return outcome;
      } finally {
        this.#running[kind] -= 1;
      }
    });
  }
}
