import type { StartCheckResponse, StartCheckRequest } from '../../../../bus/bodies.ts';
import type { Checkpoint } from '../../../../bus/ports.ts';
import { trustedRootsPem } from '../../../../domain/managers/ca/signing.ts';
import { daemonFault, Fault } from '../../../../domain/common/errors.ts';
import type { ManagerReport, Node } from '../../../../domain/model/objects.ts';
import type { Report } from '../../../../lib/report.ts';
import type { Manager } from '../../../manager/manager.ts';
import { type LogOffer, logOffer } from '../../manager/log-membership.ts';
import type { OwnManager } from '../../manager/own-manager.ts';
import type { JoinHandler } from '../../manager/ports.ts';
import type { StartCheck } from '../../manager/start-check/start-check.ts';
import { CertificateIssuer, type CertificateTools } from '../certificate/certificate-issuer.ts';
import { joinPace } from './join-pace.ts';

/** A node with a manager's certificate. `pin` is the digest of the public key that its TLS connection has proved. */
interface Requester {
  readonly nodeId: string;
  readonly pin: string;
}

/** Handles the requests at this manager's join listener. Only nodes with a manager's role are admitted to the log. */
export class ManagerJoinHandler implements JoinHandler {
  readonly certificates: CertificateIssuer;
  readonly #own: Pick<OwnManager, 'identity' | 'manager' | 'ports'>;
  readonly #startCheck: Pick<StartCheck, 'handle'>;
  readonly #report: Report;
  readonly #tools: CertificateTools;

  constructor(
    own: Pick<OwnManager, 'identity' | 'manager' | 'ports'>,
    startCheck: Pick<StartCheck, 'handle'>,
    report: Report,
    scope: AbortSignal,
  ) {
    const { clock } = own.ports;
    this.#own = own;
    this.#startCheck = startCheck;
    this.#report = report;
    this.#tools = own.ports.certificateTools(report);
    this.certificates = new CertificateIssuer({
      manager: () => this.#running(),
      tools: this.#tools,
      clock,
      turn: joinPace(clock, scope),
    });
  }

  root(): string {
    const { manager, ports } = this.#own;
    return manager?.view().cluster()?.rootCa.certPem ?? ports.files.roots();
  }

  async handleStart(
    certificate: Uint8Array,
    announcement: StartCheckRequest,
  ): Promise<StartCheckResponse> {
    const { identity, ports } = this.#own;
    const { nodeId } = this.#managerIn(certificate, ports.files.roots(), identity.clusterId);
    return this.#startCheck.handle(nodeId, announcement);
  }

  /**
   * Returns what another manager needs to join the current log. It works without a leader, so that a manager that was down can find the
   * log. A manager gets an offer until the leader has removed it.
   * If the state does not list the requester's key, this method also stores the key as trusted. Recording the key in the state needs a
   * majority, and that majority may need the requester's nats-server.
   */
  offer(certificate: Uint8Array): LogOffer {
    const { manager, node, nodeId, pin } = this.#member(certificate);
    if (node.pins?.includes(pin) !== true && this.#own.ports.files.acceptKey(nodeId, pin))
      this.#report('peer_key_let_in', { member: nodeId, pin });
    return logOffer(manager.view(), manager.generation);
  }

  /** Records another manager's addresses in the state, and its key if that is new. */
  async enroll(certificate: Uint8Array, announcement: ManagerReport): Promise<void> {
    const { manager, node, nodeId, pin } = this.#member(certificate);
    // `#member` has checked the current role. `spec.Role` is the desired role, which differs while a demotion is pending.
    if (node.spec.Role !== 'manager') throw notManager(nodeId);
    // a manager that was removed and promoted again may still have its previous key
    if (node.pins?.includes(pin) !== true) await manager.command('node.pin', { nodeId, pin });
    await manager.command('manager.enroll', { ...announcement, nodeId });
  }

  /** Returns a snapshot of the state, even to a manager that will be removed, because one of two managers cannot lead without the other. */
  checkpoint(certificate: Uint8Array, generation: number): Checkpoint {
    const { manager } = this.#member(certificate);
    if (manager.generation !== generation)
      throw new Fault('Unavailable', `this manager is in generation ${manager.generation}`);
    return manager.snapshot();
  }

  #running(): Manager {
    const { manager } = this.#own;
    if (manager === undefined)
      throw daemonFault('Unavailable', 'the manager is being prepared; try again');
    return manager;
  }

  /** Authenticates a certificate as that of a manager in the state. Throws a `Fault` otherwise. */
  #member(certificate: Uint8Array): Requester & { readonly manager: Manager; readonly node: Node } {
    const manager = this.#running();
    const cluster = manager.view().cluster();
    if (cluster === undefined) throw new Fault('Unavailable', 'there is no cluster yet');
    const requester = this.#managerIn(certificate, trustedRootsPem(cluster), cluster.id);
    const node = manager.view().node(requester.nodeId);
    if (node?.role !== 'manager') throw notManager(requester.nodeId);
    return { ...requester, manager, node };
  }

  #managerIn(certificate: Uint8Array, roots: string, clusterId: string): Requester {
    const { nodeId, pin, role } = this.#tools.holder(certificate, roots, clusterId);
    if (role !== 'manager')
      throw new Fault('PermissionDenied', `node ${nodeId} has no manager's certificate`);
    return { nodeId, pin };
  }
}

const notManager = (nodeId: string): Fault =>
  new Fault('PermissionDenied', `node ${nodeId} is not to be a manager`);
