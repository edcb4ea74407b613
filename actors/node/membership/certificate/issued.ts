import type { ManagerAddress } from '../../../../domain/managers/ca/membership.ts';
import type { Labels, NodeRole } from '../../../../domain/model/spec.ts';

/** What a node that wants to join sends; nothing of it is trusted. */
export interface JoinBody {
  readonly token: string;
  /** The PKCS#10 request, PEM. Only its public key is used. */
  readonly request: string;
  readonly availability: string;
  /** Labels for the node's spec. */
  readonly labels: Labels;
  /** The joiner's own address; '' for the one of its connection. */
  readonly addr: string;
  /** The highest level that it supports. */
  readonly featureLevel?: number | undefined;
}

/** The request of a member whose certificate is no longer accepted. */
export interface RejoinBody {
  readonly token: string;
  readonly nodeId: string;
  readonly request: string;
  /** Signature by the key of its last certificate, base64. */
  readonly proof: string;
}

/** The response to a join and to each renewal. */
export interface Issued {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly role: NodeRole;
  /** PEM. */
  readonly certificate: string;
  /** The roots to trust from now on, PEM. */
  readonly roots: string;
  readonly managers: readonly ManagerAddress[];
}
