import type { BusMessage } from '../../bus/ports.ts';
import { subjects } from '../../bus/subjects.ts';
import { busOperations } from '../../domain/interface/operations/mod.ts';

const name = 'natswarm';

interface OperationStats {
  requests: number;
  errors: number;
  lastError: string;
  ms: number;
}

export interface DiscoveryOptions {
  /** ID of this manager's node: each instance has its own. */
  readonly nodeId: string;
  /** natswarm's version, in the form of semantic versioning. */
  readonly version: string;
  /** Queue group in which the managers share the requests. */
  readonly queue: string;
  readonly startedAt: Date;
}

/** Responds to PING, INFO and STATS of the NATS service protocol (ADR-32), so that NATS tools find the managers. */
export class Discovery {
  readonly #options: DiscoveryOptions;
  readonly #counted = new Map<string, OperationStats>();

  constructor(options: DiscoveryOptions) {
    this.#options = options;
  }

  /**
   * Adds one request to the statistics of its operation.
   * @param error the code of a refusal
   */
  count(operation: string, ms: number, error?: string): void {
    if (!busOperations.has(operation)) return;
    const counted = this.#statsOf(operation);
    counted.requests += 1;
    counted.ms += ms;
    if (error === undefined) return;
    counted.errors += 1;
    counted.lastError = error;
  }

  respond({ subject, reply }: BusMessage): void {
    // The subject is `$SRV.VERB[.SERVICE[.ID]]`. An omitted part addresses every service or instance.
    const [, verb = '', service = name, id = this.#options.nodeId] = subject.split('.');
    if (service !== name || id !== this.#options.nodeId) return;
    if (verb === 'PING') reply?.(this.#head('ping'));
    if (verb === 'INFO') reply?.(this.#info());
    if (verb === 'STATS') reply?.(this.#stats());
  }

  #head(verb: 'ping' | 'info' | 'stats') {
    const { nodeId, version } = this.#options;
    return { type: `io.nats.micro.v1.${verb}_response`, name, id: nodeId, version, metadata: {} };
  }

  #info(): object {
    const endpoints = [...busOperations].map(([operation, { summary, request }]) => ({
      ...this.#endpoint(operation),
      metadata: {
        summary,
        needs: Object.keys(request)
          .filter((field) => request[field]?.type !== 'optional')
          .join(', '),
      },
    }));
    const description = 'A swarm’s managers. Ask "api.describe" for all subjects and bodies.';
    return { ...this.#head('info'), description, endpoints };
  }

  #stats(): object {
    const endpoints = [...busOperations.keys()].map((operation) => {
      const { requests, errors, lastError, ms } = this.#statsOf(operation);
      const ns = Math.round(ms * 1e6);
      return {
        ...this.#endpoint(operation),
        num_requests: requests,
        num_errors: errors,
        last_error: lastError,
        processing_time: ns,
        average_processing_time: requests === 0 ? 0 : Math.floor(ns / requests),
      };
    });
    return { ...this.#head('stats'), started: this.#options.startedAt.toISOString(), endpoints };
  }

  #statsOf(operation: string): OperationStats {
    const known = this.#counted.get(operation);
    if (known !== undefined) return known;
    const counted = { requests: 0, errors: 0, lastError: '', ms: 0 };
    this.#counted.set(operation, counted);
    return counted;
  }

  /** Describes an operation as an endpoint. The dot in its name is replaced, because endpoint names cannot contain dots. */
  #endpoint(operation: string) {
    const subject = subjects.client('*', operation);
    return { name: operation.replace('.', '-'), subject, queue_group: this.#options.queue };
  }
}
