import type { Bus } from '../../../../bus/ports.ts';
import type { LeaderTerm, MembershipNotice } from '../../../../bus/protocol.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { type Membership, membershipOf } from '../../../../domain/managers/ca/membership.ts';
import { planRotation } from '../../../../domain/managers/ca/plan-rotation.ts';
import type { IssuerId, LocalCaTools } from '../../../../domain/managers/ca/ports.ts';
import {
  type ExternalCaResponse,
  ExternalCaCalls,
  type ExternalCaRequest,
} from '../../../../domain/managers/ca/external-requests.ts';
import { wantedRootPem } from '../../../../domain/managers/ca/signing.ts';
import type { Command, CommandContext } from '../../../../domain/interface/commands/command.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { sameJson } from '../../../../domain/common/same-data.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

/** What a leader needs to rotate the cluster's CA. */
export interface CaPorts {
  readonly tools: LocalCaTools;
  /** Sends a request to external CAs. Never rejects. */
  readonly queryExternalCa: (request: ExternalCaRequest) => Promise<ExternalCaResponse>;
}
export interface CaReconcilerPorts extends CaPorts, ReconcilerPorts {
  readonly bus: Pick<Bus, 'publish'>;
  readonly newJoinToken: CommandContext['newJoinToken'];
  readonly term: LeaderTerm;
}

/**
 * Sends nodes the "membership", which is the root CA certificates and the list of managers. During a root CA rotation, it also has the
 * nodes renew their certificates with the new root.
 */
export class CaReconciler implements ClusterReconciler {
  readonly name = 'ca';
  readonly #ports: CaReconcilerPorts;
  /** The membership that the nodes were last notified of. Initially the membership at the start of this leader's term. */
  #notified: Membership | undefined;
  /** When each node was last sent a renewal request, ms. This limits repeats, because every change causes a plan and renewals take time. */
  readonly #renewalRequestedAt = new Map<string, number>();

  constructor(ports: CaReconcilerPorts) {
    this.#ports = ports;
    this.#notified = membershipOf(ports.view);
  }

  /** Dry-runs a command to collect its requests to external CAs, sends them, and returns the responses for the real decision. */
  async inquire(
    command: Command,
    body: unknown,
    ctx: Omit<CommandContext, 'ca'>,
  ): Promise<CommandContext['ca']> {
    const inquiry = new ExternalCaCalls(this.#ports.tools);
    try {
      command.decide(this.#ports.view, { ...ctx, ca: inquiry.recordingTools() }, body);
    } catch {
      // the decision itself will throw the same fault
    }
    for (const request of inquiry.requests)
      inquiry.setResponse(
        request,
        await this.#ports.queryExternalCa(request).catch(() => 'failed' as const),
      );
    return inquiry.replayingTools();
  }

  /** Advances a root CA rotation: requests certificate renewals from the next nodes, or finishes the rotation. */
  readonly plan = async (): Promise<PlanOutcome> => {
    const { tools, newJoinToken } = this.#ports;
    let renewals: readonly string[] = [];
    let at = 0;
    const outcome = await commitPlan(this.#ports, { part: this.name }, (view, { now }) => {
      const { renew, ...plan } = planRotation(view, { now, newJoinToken, ca: tools });
      renewals = renew;
      at = now;
      return plan;
    });
    for (const nodeId of renewals) this.#requestRenewal(nodeId, at);
    return outcome;
  };

  #requestRenewal(nodeId: string, now: number): void {
    const requestedAt = this.#renewalRequestedAt.get(nodeId);
    if (requestedAt !== undefined && now < requestedAt + limits.rotationRoundMs) return;
    this.#renewalRequestedAt.set(nodeId, now);
    const cluster = this.#ports.view.cluster();
    if (cluster !== undefined)
      this.notify(nodeId, true, this.#ports.tools.issuerOf(wantedRootPem(cluster)));
  }

  /** Notifies nodes at once of their new role, and of new root certificates and managers. Returns whether a rotation may advance. */
  readonly observe = (applied: readonly Applied[]): boolean => {
    for (const change of applied) if (changesRole(change)) this.notify(change.id, false);
    if (!applied.some(affectsMembershipOrRotation)) return false;
    const currentMembership = membershipOf(this.#ports.view);
    if (!sameJson(currentMembership, this.#notified)) {
      this.#notified = currentMembership;
      this.#renewalRequestedAt.clear();
      for (const { id, status } of this.#ports.view.list('node'))
        if (status.state === 'ready') this.notify(id, false);
    }
    return true;
  };

  /** Repeats what a node may have missed before its hello: roots, managers, a request to renew. */
  onHello(nodeId: string): void {
    const { view, tools } = this.#ports;
    const cluster = view.cluster();
    if (cluster?.rootRotation === undefined || !this.#renewalRequestedAt.has(nodeId))
      return this.notify(nodeId, false);
    this.notify(nodeId, true, tools.issuerOf(wantedRootPem(cluster)));
  }

  /**
   * Sends a node the root certificates, the managers and its role. This is repeated after its next hello, which opens a session.
   * @param renew whether the node should renew its certificate
   * @param issuer the root that should sign the new certificate
   */
  notify(nodeId: string, renew: boolean, issuer?: IssuerId): void {
    const { bus, view, term } = this.#ports;
    const membership = membershipOf(view);
    const node = view.node(nodeId);
    if (membership !== undefined && node !== undefined)
      bus.publish(subjects.node(nodeId, 'membership'), {
        ...term,
        ...membership,
        renew,
        ...(issuer !== undefined && { issuer }),
        role: node.role,
      } satisfies MembershipNotice);
  }
}

/** Reports whether an existing node was promoted or demoted. */
function changesRole({ kind, before, after }: Applied): boolean {
  if (kind !== 'node' || before === undefined || after === undefined) return false;
  return before.role !== after.role;
}

/** Reports whether the cluster has changed, or a node's certificate, manager status or state. */
function affectsMembershipOrRotation({ kind, before, after }: Applied): boolean {
  if (kind === 'cluster') return true;
  if (kind !== 'node') return false;
  return (
    before?.description?.tls !== after?.description?.tls ||
    before?.manager !== after?.manager ||
    before?.status.state !== after?.status.state
  );
}
