import { issuedKeys, unknownKey } from '../../../../domain/orchestration/sessions/issued-keys.ts';
import { membershipOf } from '../../../../domain/managers/ca/membership.ts';
import type { RejoinClaim } from '../../../../domain/managers/ca/ports.ts';
import { trustedRootsPem } from '../../../../domain/managers/ca/signing.ts';
import { roleOfToken } from '../../../../domain/interface/commands/join.ts';
import { Fault } from '../../../../domain/common/errors.ts';
import { requireJoinLevel } from '../../../../domain/managers/membership/floor.ts';
import type { Cluster, Node } from '../../../../domain/model/objects.ts';
import type { NodeRole } from '../../../../domain/model/spec.ts';
import { joinsPerS } from '../../../../domain/spec/labels/cluster.ts';
import type { Clock } from '../../../../lib/clock.ts';
import type { Manager } from '../../../manager/manager.ts';
import type { Issued, JoinBody, RejoinBody } from './issued.ts';

/** A node's public key, in the form that commands to the leader carry. */
export interface NodeKey {
  /** Base64 of its DER. */
  readonly key: string;
  /** The digest of the key, by which managers' servers identify the node. */
  readonly pin: string;
}
/** A request for a certificate that was read and checked. */
export interface CertificateRequest extends NodeKey {
  /** The ID of the node that joins with this key. */
  readonly nodeId: string;
}
/** The member that has presented a certificate and proved its key. */
export interface ProvedMember extends NodeKey {
  readonly nodeId: string;
  readonly role: NodeRole | 'client';
}
/** Reads and signs certificates. All methods throw, or reject with, `Fault`s. */
export interface CertificateTools<R extends CertificateRequest = CertificateRequest> {
  /** Compares two tokens in constant time. */
  tokenMatches(given: string, expected: string): boolean;
  request(pem: string): R;
  /** Returns the member of a certificate (DER) that one of these roots (PEM) has signed for this cluster. */
  holder(certificate: Uint8Array, roots: string, clusterId: string): ProvedMember;
  /** Returns the first of these keys that the claim is signed with, or undefined if there is none. */
  provedBy(claim: RejoinClaim, proof: string, keys: readonly string[]): NodeKey | undefined;
  /** Returns the certificate, PEM, from the cluster's own root or from an external CA. */
  sign(cluster: Cluster, nodeId: string, role: NodeRole | 'client', request: R): Promise<string>;
}

export interface CertificateIssuerOptions {
  /** Returns the running manager. Throws a `Fault` if there is none. */
  readonly manager: () => Manager;
  readonly tools: CertificateTools;
  readonly clock: Pick<Clock, 'setTimeout'>;
  /** Resolves when one more new node may be admitted at a rate of `perS` per second. Rejects with a retryable `Fault`. */
  readonly turn: (perS: number) => Promise<void>;
}

/** Joins within this time are committed in one log record, ms. Writing a record costs more than the rest of a join. */
const gatherMs = 20;

/**
 * Issues and renews node certificates.
 *
 * A new node presents a join token and a signing request. The certificate is signed first, then the node is committed, and only then is
 * the certificate returned. So a refusal by an external CA leaves no node behind.
 *
 * A member presents its old certificate, which must be valid and belong to a node that was not removed. The new certificate has the
 * node's current role.
 */
export class CertificateIssuer {
  readonly #options: CertificateIssuerOptions;
  #gathering: Promise<void> | undefined;

  constructor(options: CertificateIssuerOptions) {
    this.#options = options;
  }

  /** Admits a new node that has a join token. `peer` is the IP address of its connection, used if the node advertises no address. */
  async admit(body: JoinBody, peer: string): Promise<Issued> {
    const { tools, turn } = this.#options;
    const manager = this.#options.manager();
    const cluster = await clusterOf(manager);
    const tokenRole = roleOfToken(cluster, body.token, (a, b) => tools.tokenMatches(a, b));
    requireJoinLevel(cluster, tokenRole, body.featureLevel);
    const request = tools.request(body.request);
    const { nodeId, key, pin } = request;
    // Only new nodes are rate-limited. A known node is repeating its request.
    if (manager.view().node(nodeId) === undefined) await turn(joinsPerS(cluster.spec.Labels ?? {}));
    const [certificate] = await Promise.all([
      tools.sign(cluster, nodeId, tokenRole, request),
      this.#gathered(),
    ]);
    const { result } = await manager.command('node.join', {
      nodeId,
      token: body.token,
      pin,
      key,
      availability: body.availability,
      labels: body.labels,
      // oxlint-disable-next-line regex/linear-time -- the input is a peer's IP address
      addr: body.addr === '' ? peer.replace(/^::ffff:|%.*$/g, '') : body.addr,
    });
    const { role } = result as Pick<Issued, 'role'>;
    return withRootsAndManagers(manager, { nodeId, clusterId: cluster.id, role, certificate });
  }

  /** Renews a member's certificate. `request` is the signing request (PEM), and `certificate` is the member's current one (DER). */
  async renew(request: string, certificate: Uint8Array): Promise<Issued> {
    const { tools } = this.#options;
    const manager = this.#options.manager();
    const cluster = await clusterOf(manager);
    const holder = tools.holder(certificate, trustedRootsPem(cluster), cluster.id);
    const node = manager.view().node(holder.nodeId);
    if (node === undefined || holder.role === 'client')
      throw new Fault('PermissionDenied', `node ${holder.nodeId} is not in the cluster`);
    return this.#signRenewal(manager, cluster, node, request, (requested) =>
      manager.command('node.pin', { nodeId: node.id, ...keysOf(requested, holder) }),
    );
  }

  /**
   * Readmits a member whose certificate is no longer accepted. The member needs a join token for its role, and a signature (`proof`) made
   * with a key that was once certified for it.
   * @param channel identifies the TLS connection. The proof covers it, so that the proof cannot be replayed on another connection.
   */
  async rejoin(body: RejoinBody, channel: string): Promise<Issued> {
    const { tools } = this.#options;
    const manager = this.#options.manager();
    const cluster = await clusterOf(manager);
    const { token, nodeId, proof } = body;
    roleOfToken(cluster, token, (a, b) => tools.tokenMatches(a, b));
    const node = manager.view().node(nodeId);
    const claim = { clusterId: cluster.id, nodeId, channel, requestPem: body.request };
    const keys = node === undefined ? [] : issuedKeys(node).map(({ key }) => key);
    const held = tools.provedBy(claim, proof, keys);
    if (node === undefined || held === undefined) throw unknownKey();
    return this.#signRenewal(manager, cluster, node, body.request, (requested) =>
      manager.command('node.rejoin', { nodeId, token, ...keysOf(requested, held) }),
    );
  }

  /**
   * Signs a new certificate for an existing node.
   * @param commitKey commits the requested key before its certificate is returned. The node can rejoin with that key, and other
   * managers' servers must know a manager's key before it is used.
   */
  async #signRenewal(
    manager: Manager,
    cluster: Cluster,
    { id: nodeId, role }: Node,
    requestPem: string,
    commitKey: (requested: NodeKey) => Promise<unknown>,
  ): Promise<Issued> {
    const { tools } = this.#options;
    const request = tools.request(requestPem);
    await commitKey(request);
    const certificate = await tools.sign(cluster, nodeId, role, request);
    return withRootsAndManagers(manager, { nodeId, clusterId: cluster.id, role, certificate });
  }

  /** Resolves at the same moment for all joins that arrive within `gatherMs`, so that their commands are committed in one record. */
  #gathered(): Promise<void> {
    return (this.#gathering ??= new Promise((resolve) => {
      this.#options.clock.setTimeout(() => {
        this.#gathering = undefined;
        resolve();
      }, gatherMs);
    }));
  }
}

async function clusterOf(manager: Manager): Promise<Cluster> {
  const cluster = (await manager.read()).cluster();
  if (cluster === undefined) throw new Fault('Unavailable', 'there is no cluster yet');
  return cluster;
}

/** Completes the response to a node with the trusted root certificates and the managers' addresses. */
function withRootsAndManagers(
  manager: Manager,
  issued: Omit<Issued, 'roots' | 'managers'>,
): Issued {
  const { roots, managers } = membershipOf(manager.view()) ?? { roots: '', managers: [] };
  return { ...issued, roots, managers };
}

/** Returns the command fields for a requested key and the one in use. */
const keysOf = (requested: NodeKey, held: NodeKey) => ({
  key: requested.key,
  heldKey: held.key,
  pin: requested.pin,
  held: held.pin,
});
