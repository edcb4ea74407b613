import { createHash } from 'node:crypto';
import type { BusMessage } from '../../bus/ports.ts';
import { subjects } from '../../bus/subjects.ts';
import { wireFault } from '../../bus/wire-fault.ts';
import { TokenBucket } from '../../domain/common/bucket.ts';
import { trustedRootsPem } from '../../domain/managers/ca/signing.ts';
import { clientOf } from '../../domain/orchestration/sessions/client-identity.ts';
import { daemonFault, Fault } from '../../domain/common/errors.ts';
import { persistedActorId } from '../../domain/store/kinds/actor.ts';
import { limits } from '../../domain/common/limits.ts';
import type { Client } from '../../domain/model/client.ts';
import { consumerOperations } from '../../domain/interface/operations/consumer.ts';
import type { Definition } from '../../domain/interface/operations/definition.ts';
import {
  type BusOperation,
  busOperations,
  type RequestOf,
} from '../../domain/interface/operations/mod.ts';
import {
  changesSwarm,
  type Given,
  readRequest,
} from '../../domain/interface/operations/request.ts';
import { isRecord } from '../../domain/common/same-data.ts';
import { Queue } from '../../lib/async.ts';
import type { Caller } from '../call.ts';
import { clientFault, describeError } from '../http/errors.ts';
import { Filters } from '../http/filters.ts';
import { replyIfAlreadyApplied } from '../idempotency.ts';
import { grantClient } from '../operations/client.ts';
import { runList, runOperation, withWarnings } from '../operations/run.ts';
import type { ConsumerOperation, Consumers } from './consumers.ts';
import { describeApi } from './description.ts';
import type { Discovery } from './discovery.ts';
import { authorizeRequest } from './authorize.ts';
import type { LogRequests } from './log-requests.ts';
import type { MissedEvents } from './missed.ts';
import type { ClientFrontOptions } from './ports.ts';
import { eventSubjectsOf } from './subjects.ts';

/** Rate limit for writes of a client's persisted actor state, in bytes. */
const stateWrites = { burst: 4 * 2 ** 20, perS: 2 ** 18 } as const;
/** Limit for new certificates: signing is expensive. */
const renewals = { burst: 10, perS: 0.01 } as const;
/** Limit for the requests of consumers and standby actors, most of which may write to the log. */
const leases = { burst: 2_000, perS: 1_000 } as const;
/** Limit for `api.describe`, shared by all clients. */
const descriptions = { burst: 100, perS: 20 } as const;

type ListFields = RequestOf<'service.list'>;

interface OperationResponse {
  readonly result: unknown;
  readonly index?: number;
  /** Another manager has responded to the client. */
  readonly isSent?: true;
}

/** The rate limits and open requests of one client certificate. */
interface Sender {
  readonly stateWrites: TokenBucket;
  readonly renewals: TokenBucket;
  readonly leases: TokenBucket;
  /** Runs the client's expensive requests one at a time, so that it cannot delay other clients. */
  readonly expensive: Queue;
  /** The number of requests that have no response yet. */
  open: number;
}

/**
 * Handles the requests of bus clients, which are external programs with their own certificate and permissions. The steps of a request:
 * 1. The client is looked up, and the request's fields are validated.
 * 2. If the request's idempotency key shows that it has already run, the earlier result is returned.
 * 3. The client's permissions are checked.
 * 4. The operation runs. Most operations call the same function as the Docker API does. Those that exist only on the bus, such as
 *    renewing the client's certificate, are handled here.
 */
export class ClientRequests {
  readonly #options: ClientFrontOptions;
  readonly #missed: MissedEvents;
  readonly #discovery: Discovery;
  readonly #consumers: Consumers;
  readonly #descriptions: TokenBucket;
  readonly #senders = new Map<string, Sender>();
  readonly #logs: LogRequests;
  #cachedDescription: object | undefined;

  constructor(
    options: ClientFrontOptions,
    missed: MissedEvents,
    discovery: Discovery,
    consumers: Consumers,
    logs: LogRequests,
  ) {
    this.#consumers = consumers;
    this.#options = options;
    this.#missed = missed;
    this.#discovery = discovery;
    this.#logs = logs;
    this.#descriptions = new TokenBucket(descriptions, options.clock.now());
  }

  /** Drops the rate limits and counters of a client that was removed. */
  forget(client: string): void {
    this.#senders.delete(client);
  }

  openRequestsOf(client: string): number {
    return this.#senders.get(client)?.open ?? 0;
  }

  #sender(client: string): Sender {
    const existing = this.#senders.get(client);
    if (existing !== undefined) return existing;
    const now = this.#options.clock.now();
    const sender = {
      stateWrites: new TokenBucket(stateWrites, now),
      renewals: new TokenBucket(renewals, now),
      leases: new TokenBucket(leases, now),
      expensive: new Queue(),
      open: 0,
    };
    this.#senders.set(client, sender);
    return sender;
  }

  /** Handles one bus request and replies with its result or error, unless another manager has already responded to the client. */
  handle({ subject, body, reply, inbox, traceparent = '' }: BusMessage): void {
    if (reply === undefined) return;
    const { client, operation } = subjects.clientOf(subject);
    const sender = this.#sender(client);
    sender.open += 1;
    const { clock } = this.#options;
    const startedAt = clock.now();
    const definition = busOperations.get(operation);
    const isChange = definition !== undefined && changesSwarm(definition);
    const span = isChange
      ? this.#options.api.trace?.(`request ${operation}`, traceparent)
      : undefined;
    this.#carryOut(client, operation, body ?? {}, sender.open, {
      traceparent: span?.traceparent,
      inbox,
    })
      .then(
        (response) => {
          span?.end();
          this.#discovery.count(operation, clock.now() - startedAt);
          if (!('isSent' in response)) reply({ ok: true, ...response });
        },
        (fault: unknown) => {
          span?.end(fault);
          const error = wireFault(fault);
          this.#discovery.count(operation, clock.now() - startedAt, error.code);
          reply({ ok: false, error });
        },
      )
      .catch((error: unknown) =>
        this.#options.log('client_not_answered', { client, error }, 'warn'),
      )
      .finally(() => (sender.open -= 1));
  }

  /**
   * Validates, authorizes and runs one request. The state was at least as new as the response's `index`, so a client that follows the
   * events after that index misses nothing.
   * @param id the name in the sender's certificate: a client's ID, or a task's ID if a service acts as the client
   * @param name the operation, such as `service.list`
   * @param open the number of the sender's requests that have no response yet, including this request
   */
  async #carryOut(
    id: string,
    name: string,
    body: unknown,
    open: number,
    { traceparent, inbox }: Record<'traceparent' | 'inbox', string | undefined>,
  ): Promise<object> {
    const { manager } = this.#options;
    const view = manager.view();
    // The client may have just been created through another manager.
    const client = clientOf(view, id) ?? clientOf(await manager.read(), id);
    if (client === undefined)
      throw new Fault(
        'PermissionDenied',
        'this client was removed from the swarm. Unless it is a task, create new credentials with natswarm client create',
        'manager',
        'client-removed',
      );
    if (!isRecord(body)) throw new Fault('InvalidArgument', 'the body must be an object');
    if (open > limits.clientRequestsMax)
      throw new Fault(
        'ResourceExhausted',
        `${limits.clientRequestsMax} requests of this client are still open: wait for some of them`,
        'manager',
        'too-many-requests',
      );
    const definition = definitionNamed(name);
    const { request, warnings } = readRequest(name, definition, 'bus', body);
    const key = changesSwarm(definition) ? idempotencyKeyOf(id, name, body) : undefined;
    const alreadyApplied = key === undefined ? undefined : view.get('request', key);
    // A repeated request skips the permission check, because its first run may have removed the object.
    if (alreadyApplied !== undefined)
      return { result: { ID: alreadyApplied.objectId }, index: view.index };
    const { idempotencyKey: _, ...authorized } = await authorizeRequest(
      manager,
      client,
      name,
      definition,
      request,
    );
    const caller: Caller = {
      by: `client ${client.spec.Name}`,
      ...(key !== undefined && { idempotencyKey: key }),
      ...(traceparent !== undefined && { traceparent }),
    };
    const operation = name as BusOperation;
    // With the inbox, another manager may respond to the client directly. It is withheld if warnings must be added to the response here.
    const busOnlyResponse = this.#runBusOnlyOperation(
      client,
      id,
      operation,
      authorized,
      warnings.length === 0 ? inbox : undefined,
    );
    const toRun = withoutWaitIfBusy(operation, authorized, open);
    const response = await (busOnlyResponse ??
      this.#runSharedOperation(client, operation, toRun, caller));
    if (warnings.length === 0) return { index: view.index, ...response };
    return {
      index: view.index,
      ...response,
      result: withWarnings(operation, response.result, warnings),
      warnings,
    };
  }

  /**
   * Handles the operations that exist only on the bus. Returns undefined for all others.
   * @param certified the name in its certificate: the client's ID, or that of a task
   */
  #runBusOnlyOperation(
    client: Client,
    certified: string,
    name: BusOperation,
    request: Given,
    inbox: string | undefined,
  ): Promise<OperationResponse> | OperationResponse | undefined {
    const sender = this.#sender(certified);
    const { expensive } = sender;
    const id = String(request['id']);
    if (name === 'client.self')
      return { result: { ...client.spec, Events: eventSubjectsOf(client) } };
    if (name === 'client.renew') return this.#renew(certified, request);
    if (name === 'event.missed') return this.#missed.handle(client, request, expensive);
    if (name === 'service.logs')
      return expensive.run(async () => {
        const result = await this.#logs.handle({ ...request, id }, inbox);
        return { result, ...(result === 'sent' && { isSent: true }) };
      });
    if (name === 'actor.keep') return this.#saveActorState(client.id, sender, { ...request, id });
    if (name === 'actor.kept') return this.#loadActorState(client.id, id);
    if (name === 'api.describe') return { result: this.#describeApi() };
    if (!Object.hasOwn(consumerOperations, name)) return undefined;
    if (!sender.leases.take(1, this.#options.clock.now()))
      throw new Fault(
        'ResourceExhausted',
        `consumers and standby actors are limited to ${leases.perS} requests per second: try again`,
        'manager',
        'too-fast',
      );
    return this.#consumers
      .handle(name as ConsumerOperation, { client, certified, reads: expensive }, request)
      .then((result) => ({ result }));
  }

  /** Persists an actor's state. It is rate-limited, because it needs no permission and writes to the state log. */
  async #saveActorState(
    client: string,
    sender: Sender,
    { id: name, state, holder }: RequestOf<'actor.keep'>,
  ): Promise<OperationResponse> {
    const { manager, clock } = this.#options;
    const text = state === undefined ? '' : JSON.stringify(state);
    if (!sender.stateWrites.take(text.length, clock.now()))
      throw new Fault(
        'ResourceExhausted',
        `actor state writes are limited to ${stateWrites.perS} bytes per second: try again`,
      );
    await manager.command('actor.keep', { client, name, state: text, ...(holder && { holder }) });
    return { result: {}, index: manager.view().index };
  }

  /** Renews the certificate of the client itself, which its subject identifies; the request proves the key. */
  async #renew(client: string, { request }: RequestOf<'client.renew'>): Promise<OperationResponse> {
    const { manager, api, clock } = this.#options;
    const view = manager.view();
    const cluster = view.cluster();
    // Without a certificate signing request, the client only wants the current root certificates and bus addresses.
    if (request === undefined) {
      const Servers = [...view.managers()].flatMap((node) => node.manager?.bus ?? []);
      return { result: { Roots: cluster && trustedRootsPem(cluster), Servers }, index: view.index };
    }
    if (!this.#sender(client).renewals.take(1, clock.now()))
      throw new Fault('ResourceExhausted', 'this client has just received several certificates');
    const result = await this.#withClientFaults(client, () => grantClient(api, client, request));
    return { result, index: view.index };
  }

  /** Returns the API description. It is rate-limited, because it is large and needs no permission. */
  #describeApi(): object {
    if (!this.#descriptions.take(1, this.#options.clock.now()))
      throw new Fault(
        'ResourceExhausted',
        'too many clients request it now: try again in a second',
      );
    this.#cachedDescription ??= describeApi();
    return this.#cachedDescription;
  }

  async #loadActorState(client: string, name: string): Promise<OperationResponse> {
    const { state } =
      (await this.#options.manager.read()).get('actor', persistedActorId(client, name)) ?? {};
    return { result: state === undefined ? null : JSON.parse(state) };
  }

  /** Runs an operation that the bus shares with the HTTP API. A list is returned as one page; a change is also logged. */
  async #runSharedOperation(
    { spec: { Name } }: Client,
    name: BusOperation,
    request: Given,
    caller: Caller,
  ): Promise<OperationResponse> {
    const { api, log } = this.#options;
    const { isList, effect } = definitionNamed(name);
    if (isList) {
      const { limit = 0, next: after = '' } = request as ListFields;
      // A list is expensive, so it waits for its turn and lets other clients' commands run first.
      await api.turns.next();
      const list = () =>
        runList(api, name, { filters: filtersOf(name, request), limit, after, withStatus: true });
      return pageOf(await this.#withClientFaults(Name, list), request);
    }
    const result = await this.#withClientFaults(Name, () =>
      runOperation(api, name, request, caller, 'bus').catch(
        async (error: unknown) => (await replyIfAlreadyApplied(api.swarm, caller, error)).body,
      ),
    );
    if (effect !== 'read')
      log('client_changed', { client: Name, operation: name, id: request['id'] });
    return { result };
  }

  /** Runs a function that is shared with the HTTP API. Its errors are converted to `Fault`s, and server errors are also logged. */
  async #withClientFaults<T>(client: string, run: () => Promise<T>): Promise<T> {
    try {
      return await run();
    } catch (error) {
      const { status, message } = describeError(error);
      if (status >= 500) this.#options.log('request_failed', { client, status, message }, 'warn');
      throw clientFault(error);
    }
  }
}

/** Makes `service.wait` respond at once if the client is close to its limit of open requests, so that long polls cannot use it up. */
function withoutWaitIfBusy(operation: BusOperation, request: Given, openRequests: number): Given {
  if (operation !== 'service.wait') return request;
  const isCloseToLimit = openRequests > limits.clientRequestsMax * 0.75;
  return isCloseToLimit ? { ...request, waitMs: 0 } : request;
}

function filtersOf(name: string, { filters = {} }: ListFields): Filters {
  if (JSON.stringify(filters).length > limits.clientFiltersLengthMax)
    throw daemonFault(
      'InvalidArgument',
      `"filters" may have ${limits.clientFiltersLengthMax} characters`,
    );
  // clients are shown the cluster's networks only
  return Filters.of(name === 'network.list' ? { ...filters, scope: ['swarm'] } : filters);
}

/** Returns the requested fields of a list's objects, and the next page's cursor. Throws `ResourceExhausted` if they exceed a message. */
function pageOf(items: Iterable<unknown>, { limit = 0, fields }: ListFields): OperationResponse {
  const objects: Readonly<Record<string, unknown>>[] = [];
  let bytesLeft = limits.serverPayloadBytesMax;
  for (const item of items) {
    bytesLeft -= JSON.stringify(item).length;
    if (bytesLeft < 0)
      throw new Fault(
        'ResourceExhausted',
        `the response exceeds ${limits.serverPayloadBytesMax} bytes: request less, with "limit" or "filters"`,
      );
    objects.push(item as Readonly<Record<string, unknown>>);
  }
  const isFull = limit > 0 && objects.length === limit;
  const wanted = new Set(['ID', 'Id', ...(fields ?? [])]);
  const shown = (object: object): object =>
    Object.fromEntries(Object.entries(object).filter(([name]) => wanted.has(name)));
  return {
    result: fields === undefined ? objects : objects.map(shown),
    ...(isFull && { next: objects.at(-1)?.['ID'] }),
  };
}

/** Returns an idempotency key that covers the whole request, so that two different requests with the same key both run. */
function idempotencyKeyOf(client: string, name: string, request: Given): string | undefined {
  const { idempotencyKey: key = '', ...fields } = request;
  if (key === '') return undefined;
  return createHash('sha256')
    .update(JSON.stringify([client, name, key, fields]))
    .digest('base64url');
}

function definitionNamed(name: string): Definition {
  const definition = busOperations.get(name);
  if (definition !== undefined) return definition;
  const all = [...busOperations.keys()].join(', ');
  throw new Fault('Unimplemented', `unknown operation "${name.slice(0, 100)}"; valid: ${all}`);
}
