import { daemonFault } from '../../domain/common/errors.ts';
import type { Applied } from '../../domain/store/changes.ts';
import { aborted } from '../../lib/clock.ts';
import { asyncChild } from '../../supervisors/run.ts';
import type { Supervisor } from '../../supervisors/supervisor.ts';
import { childSpecsOf, type Part, trees } from '../../supervisors/trees.ts';
import type { Agent } from '../agent/agent.ts';
import type { Manager } from '../manager/manager.ts';
import { ClonedNode, runAgent } from './agent/agent-part.ts';
import { Awaitable } from './awaitable.ts';
import { isManager, type NodeIdentity } from './identity.ts';
import { managerParts } from './manager/manager-part.ts';
import { OwnManager } from './manager/own-manager.ts';
import { resyncMessage, divergenceMessage, archivedMessage } from './manager/start-check/starts.ts';
import type { Issued } from './membership/certificate/issued.ts';
import {
  type CertificateDisk,
  expiryWarningOf,
  renewalPart,
} from './membership/certificate/node-renewal.ts';
import type { MembershipEvent } from './membership/membership.machine.ts';
import type { OwnIdentity } from './membership/own-identity.ts';
import type { NodeStatus } from './membership/status.ts';
import { dockerTexts } from './membership/swarm-texts.ts';
import type { NodePorts } from './ports.ts';

type ChildId = (typeof trees.daemon.children)[number]['id'];
export const allParts: readonly ChildId[] = trees.daemon.children.map(({ id }) => id);

export interface NodePartsOptions {
  readonly ports: NodePorts;
  readonly supervisor: Supervisor;
  readonly own: OwnIdentity;
  readonly emit: (event: MembershipEvent) => void;
  /** Receives the changes of the state, in their order. */
  readonly onChanges: (applied: readonly Applied[]) => void;
  /** Resolves when the node has its session with the leader, or after a while. */
  readonly untilSession: () => Promise<unknown>;
}

/** The children of the daemon's supervisor that make it a node of a swarm. */
export class NodeParts {
  /** The manager that runs on this node, if any. Callers can wait for it. */
  readonly running: Awaitable<Manager>;
  agent: Agent | undefined;
  readonly #options: NodePartsOptions;
  #manager: OwnManager | undefined;
  #certificates: CertificateDisk<Issued> | undefined;

  constructor(options: NodePartsOptions) {
    this.#options = options;
    this.running = new Awaitable(options.ports.clock);
  }

  add(identity: NodeIdentity): void {
    if (isManager(identity)) this.addManager(identity);
    this.addAgent(identity);
  }

  /** Starts the manager's parts. `onFailure` receives why one cannot start. Only init passes it, when the log does not exist yet. */
  addManager(identity: NodeIdentity, onFailure?: (error: unknown) => void): void {
    const { ports, own, emit, untilSession } = this.#options;
    emit({ type: 'part.placed', identity });
    this.#manager = new OwnManager({
      ports: ports.manager(identity.nodeId),
      identity,
      isFounding: onFailure !== undefined,
      // At init, the identity is written only once the cluster exists.
      writeIdentity: (next) => {
        if (own.current !== undefined) own.write(next);
      },
      emit: (event) => {
        if (event.type === 'part.failed') {
          onFailure?.(event.error);
          this.running.recheckTimeouts();
        }
        emit(event);
      },
      onManager: (manager) => this.#setManager(manager),
      untilSession,
    });
    this.#startChildren(managerParts(this.#manager));
  }

  /** Starts the parts that every node has: the certificate renewal and the agent. */
  addAgent(identity: NodeIdentity): void {
    if (!isManager(identity)) this.#options.emit({ type: 'part.placed', identity });
    this.#startChildren({
      renewal: this.#renewal(identity),
      agent: asyncChild((scope) => this.#runAgent(identity, scope)),
    });
  }

  async #runAgent(identity: NodeIdentity, scope: AbortSignal): Promise<void> {
    const { ports, own, emit } = this.#options;
    const options = {
      ports: ports.agent,
      identity: () => own.current ?? identity,
      emit,
      onAgent: (agent: Agent | undefined) => {
        this.agent = agent;
        if (agent !== undefined) emit({ type: 'part.up', part: 'agent' });
      },
      runtime: ports,
      report: ports.reportOf('agent', identity.nodeId),
    };
    try {
      await runAgent(options, scope);
    } catch (error) {
      emit({ type: 'part.failed', part: 'agent', error });
      if (!(error instanceof ClonedNode)) throw error;
      // A clone is a copy of another node's disk. Its agent is not restarted, because it would take over when the original reboots.
      await aborted(scope);
    }
  }

  #startChildren(parts: Readonly<Partial<Record<ChildId, Part>>>): void {
    this.#options.supervisor.startAll(childSpecsOf(trees.daemon, parts));
  }

  /** Stops all parts, in the reverse of their order in the supervision tree. */
  async remove(): Promise<void> {
    const { supervisor, emit } = this.#options;
    emit({ type: 'part.removed' });
    for (const id of allParts.toReversed()) await supervisor.stop(id);
    this.#manager = undefined;
    this.#certificates = undefined;
    // The second event clears the failures that were reported during the stop.
    emit({ type: 'part.removed' });
  }

  /** Returns why this manager serves no requests and will not recover by itself, or '' if nothing blocks it. */
  blockedReason({ unsupported }: Pick<NodeStatus, 'unsupported'>): string {
    if (this.#manager === undefined) return '';
    if (unsupported !== '') return unsupported;
    const { starts, identity } = this.#manager;
    // A "hold" is a stored verdict that keeps nats-server from starting. `contradiction`: the state has diverged from the other managers.
    const { hold, archivedState } = starts;
    if (hold?.kind === 'contradiction') return divergenceMessage(hold.why);
    return archivedState !== undefined && identity.joining === true
      ? `${archivedMessage(archivedState)} ${resyncMessage}`
      : '';
  }

  /** Archives this manager's diverged state, so that it fetches the state of the others. */
  async follow(): Promise<void> {
    const hold = this.#manager?.starts.hold;
    if (this.#manager === undefined || hold?.kind !== 'contradiction')
      throw daemonFault('FailedPrecondition', dockerTexts.noContradiction);
    const why = `it diverged from the other managers (${hold.why}), and "natswarm follow" was run`;
    // The hold `older` marks the disk as rolled back, so the next start archives the state and rejoins.
    await this.#manager.starts.setHold({ kind: 'older', why });
    this.#manager.restart();
  }

  /** Returns why the certificate does not work, or '' if it does. */
  certificateWarning(): string {
    const { wallNow } = this.#options.ports;
    return this.#certificates === undefined
      ? ''
      : expiryWarningOf(this.#certificates.held(), wallNow());
  }

  #renewal(identity: NodeIdentity): Part {
    const { ports, own, emit } = this.#options;
    const { disk, wallNow, random, reportOf } = ports;
    this.#certificates = ports.certificates(identity, () => this.running.current?.view());
    return renewalPart({
      disk: this.#certificates,
      managers: {
        // This node itself is tried last, because the others may have a newer state.
        known: () =>
          own
            .managers()
            .map(({ addr }) => addr)
            .toReversed(),
        renew: (addr, request, scope) => ports.renew(addr, request, scope),
      },
      onIssued: ({ managers, role }) => {
        disk.writeManagers(managers);
        emit({ type: 'change', change: { kind: 'role', role } });
      },
      wallNow,
      random,
      report: reportOf('renewal', identity.nodeId),
    });
  }

  #setManager(manager: Manager | undefined): void {
    this.running.set(manager);
    const status = manager ? { isRunning: true, joinError: '' } : { isRunning: false };
    this.#options.emit({ type: 'part.status', status });
    manager?.watch(this.#options.onChanges);
  }
}
