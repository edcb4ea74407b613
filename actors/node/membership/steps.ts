import { daemonFault, errorText } from '../../../domain/common/errors.ts';
import {
  checkedJoin,
  type InitRequest,
  type JoinRequest,
} from '../../../domain/managers/membership/requests.ts';
import type { NodeRole } from '../../../domain/model/spec.ts';
import { timeoutOn } from '../../../lib/clock.ts';
import { removeContainers } from '../../agent/agent.ts';
import type { Manager } from '../../manager/manager.ts';
import { isManager, type NodeIdentity, type OwnAddresses } from '../identity.ts';
import type { NodeParts } from '../node-parts.ts';
import type { Joined, NodePorts } from '../ports.ts';
import type { MembershipSteps } from './changes.ts';
import { Joining } from './join/joining.ts';
import { joinTimeoutMs, type MembershipEvent } from './membership.machine.ts';
import type { OwnIdentity } from './own-identity.ts';
import { dockerTexts } from './swarm-texts.ts';

/** How long to wait for a manager that starts; at init this includes the server's start, ms. */
export const startTimeoutMs = 20_000;

/** How long `init` waits for its own agent to register, ms. */
export const firstSessionMs = 3_000;

export interface NodeStepsOptions {
  readonly ports: NodePorts;
  readonly own: OwnIdentity;
  readonly parts: NodeParts;
  /** Resolves with a manager that may still be starting. */
  readonly awaitManager: () => Promise<Manager>;
  readonly emit: (event: MembershipEvent) => void;
}

/** Carries out the changes of the node's membership: on its disk, and with its parts. */
export class NodeSteps implements MembershipSteps {
  readonly #options: NodeStepsOptions;
  #joining: Joining<Joined> | undefined;

  constructor(options: NodeStepsOptions) {
    this.#options = options;
  }

  /** Returns the join in progress, or undefined until it has sent a request. */
  get joining(): Joining<Joined> | undefined {
    return this.#joining;
  }

  /**
   * Starts the node's parts (its agent, and its manager if it is one) from what is on the disk. If a crash interrupted a promotion or
   * demotion, the certificate already has the new role, and that change is completed instead.
   */
  resume(identity: NodeIdentity): void {
    const { ports, parts, emit } = this.#options;
    const role = ports.disk.certifiedRole();
    if (role === undefined || isManager(identity) === (role === 'manager'))
      return parts.add(identity);
    emit({ type: 'change', change: { kind: 'role', role } });
  }

  /** Runs `docker swarm init`. The identity is written only once the cluster exists, so a failure leaves the node outside a swarm. */
  async init(request: InitRequest): Promise<string> {
    const { ports, parts, own } = this.#options;
    const { identity, firstObjects } = await ports.entrances.prepareCluster(request);
    try {
      const failed = new Promise<never>((_, reject) => {
        parts.addManager(identity, reject);
      });
      const manager = await Promise.race([
        failed,
        parts.running.waitUntilSet(() => startTimeoutMs),
      ]);
      const changes = await firstObjects();
      await Promise.race([failed, manager.propose(() => ({ changes, result: undefined }))]);
    } catch (error) {
      await parts.remove();
      own.wipe();
      throw ports.entrances.initFault(error);
    }
    own.write(identity);
    parts.addAgent(identity);
    return identity.nodeId;
  }

  /** Runs `docker swarm init --force-new-cluster`: this manager continues alone with its own state, in a new generation of the log. */
  async forceNewCluster(request: InitRequest): Promise<string> {
    const { ports, parts, own } = this.#options;
    const { entrances } = ports;
    const addresses = await entrances.addresses(request, this.#mustIdentity());
    await parts.remove();
    const before = this.#mustIdentity();
    const next = await entrances.force({ ...before, ...addresses }).catch((error: unknown) => {
      parts.add(before);
      throw error;
    });
    own.write(next);
    entrances.archiveGeneration(before.generation);
    const fields = { from: before.generation, to: next.generation };
    ports.reportOf('membership')('new_cluster_forced', fields, 'warn');
    parts.add(next);
    const manager = await parts.running.waitUntilSet(() => startTimeoutMs);
    await manager.propose((view) => ({
      changes: entrances.forcedChanges(view, next, request),
      result: undefined,
    }));
    return next.nodeId;
  }

  /** Runs `docker swarm join`: requests a certificate from the managers, then stores it and starts the parts unless `scope` has ended. */
  async join(uncheckedRequest: JoinRequest, scope: AbortSignal): Promise<void> {
    const { clock, entrances } = this.#options.ports;
    const request = checkedJoin(uncheckedRequest);
    const addresses = await entrances.addresses(request);
    const joining = new Joining({
      request,
      addresses,
      attempt: entrances.join(request, addresses.advertiseHost),
      clock,
      clientTimeoutMs: joinTimeoutMs,
      scope,
    });
    this.#joining = joining;
    try {
      const joined = await joining.joined;
      if (!scope.aborted) this.#enter(joined, addresses);
    } finally {
      if (this.#joining === joining) this.#joining = undefined;
    }
  }

  /** Stores the certificate and key of a successful join, writes the identity last, and starts the parts. */
  #enter(joined: Joined, addresses: OwnAddresses): void {
    const { ports, emit } = this.#options;
    const { nodeId, clusterId, role } = joined.grant;
    ports.disk.enter(joined);
    emit({ type: 'part.status', status: { isArriving: true, joinError: '' } });
    this.#begin({ nodeId, clusterId, ...addresses, ...placeFor(role) });
  }

  /** Runs `docker swarm join` on a worker that is already a member but cannot connect: gets a new certificate and restarts the agent. */
  async rejoin(uncheckedRequest: JoinRequest): Promise<void> {
    const { ports, parts } = this.#options;
    const request = checkedJoin(uncheckedRequest);
    const identity = this.#mustIdentity();
    await ports.entrances.rejoin(identity, request, timeoutOn(ports.clock, joinTimeoutMs));
    await parts.remove();
    parts.addAgent(identity);
  }

  async unlock(key: string): Promise<void> {
    const { own, ports } = this.#options;
    const wrong = ports.entrances.unlock(key);
    if (wrong === 'malformed') throw daemonFault('InvalidArgument', dockerTexts.malformedKey);
    if (wrong === 'wrong') throw daemonFault('Unauthenticated', dockerTexts.wrongKey);
    own.load();
    this.resume(this.#mustIdentity());
  }
  async comeUp(): Promise<void> {
    await this.#options.parts.running.waitUntilSet(() => startTimeoutMs);
  }
  async refuseUnlock(): Promise<void> {
    // On a node without a running manager, this rejects with the more specific error.
    await this.#options.awaitManager();
    throw daemonFault('AlreadyExists', dockerTexts.notLocked);
  }

  async leave(): Promise<void> {
    const { parts, own, emit } = this.#options;
    if (parts.agent === undefined) await this.#removeContainers();
    else await parts.agent.removeAll();
    await parts.remove();
    await this.#removeNetworks();
    own.wipe();
    emit({ type: 'part.status', status: { isArriving: false, joinError: '' } });
    parts.running.refuse(daemonFault('Unavailable', dockerTexts.notManager));
  }

  async follow(): Promise<void> {
    await this.#options.parts.follow();
  }

  /** Restarts the node's parts in the role that its certificate has. */
  async changeRole(role: NodeRole): Promise<void> {
    const { parts, ports } = this.#options;
    const { founding: _, joining: __, form: ___, ...rest } = this.#mustIdentity();
    await parts.remove();
    if (role === 'worker') ports.disk.wipeManager();
    this.#begin({ ...rest, ...placeFor(role) });
    if (role === 'worker') parts.running.refuse(daemonFault('Unavailable', dockerTexts.worker));
  }

  /** Restarts the node's parts with the machine's new address. The leader learns it when the next session opens. */
  async move(addresses: OwnAddresses): Promise<void> {
    const { parts, ports } = this.#options;
    const fields = { from: this.#mustIdentity().advertiseHost, to: addresses.advertiseHost };
    ports.reportOf('membership')('address_changed', fields);
    await parts.remove();
    this.#begin({ ...this.#mustIdentity(), ...addresses });
  }

  #begin(identity: NodeIdentity): void {
    this.#options.own.write(identity);
    this.#options.parts.add(identity);
  }

  #mustIdentity(): NodeIdentity {
    const identity = this.#options.own.current;
    if (identity === undefined) throw daemonFault('Unavailable', dockerTexts.notInSwarm);
    return identity;
  }

  /** Removes the swarm's networks. A failure is only logged, because leftovers can only disturb a later network with the same name. */
  async #removeNetworks(): Promise<void> {
    const { agent, reportOf } = this.#options.ports;
    try {
      await agent.netplane?.(this.#mustIdentity().nodeId).leave();
    } catch (error) {
      reportOf('membership')('networks_left', { error: errorText(error) }, 'warn');
    }
  }

  #removeContainers(): Promise<void> {
    const { agent, clock, reportOf } = this.#options.ports;
    const { nodeId } = this.#mustIdentity();
    return removeContainers({ nodeId, executor: agent.executor, clock, log: reportOf('agent') });
  }
}

/** Returns the initial state log membership for a role. Generation 0 means none: a worker needs none, and a new manager must request it. */
function placeFor(role: NodeRole): Pick<NodeIdentity, 'role' | 'generation' | 'form' | 'joining'> {
  if (role === 'worker') return { role, generation: 0 };
  return { role, generation: 0, form: 'several', joining: true };
}
