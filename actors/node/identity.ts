import type { LogMembership } from './manager/log-membership.ts';

/** What a node must know about itself before it can reach the cluster; the rest is in the state log. */
export interface NodeIdentity extends LogMembership {
  readonly clusterId: string;
  /** `IP:PORT` of the join listener as configured at init. */
  readonly listenAddr: string;
  readonly advertiseHost: string;
  readonly advertisePort: string;
  /** Set if the advertised host was an address of this machine when it was chosen. It is then replaced if the machine loses it. */
  readonly advertisesOwn?: true;
  /** The address or interface that the user has chosen to advertise. No other one replaces it. */
  readonly advertiseNamed?: string;
  /** Earlier addresses of the node, the oldest first: it returns to one of them when the machine has it again. */
  readonly advertisedBefore?: readonly string[];
  /** Where other nodes send the traffic of networks; absent: to the advertised host. */
  readonly dataAddr?: string;
  /** The role in this node's certificate; a file without it belongs to a manager. */
  readonly role?: 'manager' | 'worker';
}

export const isManager = (identity: NodeIdentity): boolean => identity.role !== 'worker';

export type OwnAddresses = Pick<
  NodeIdentity,
  | 'listenAddr'
  | 'advertiseHost'
  | 'advertisePort'
  | 'advertisesOwn'
  | 'advertiseNamed'
  | 'advertisedBefore'
  | 'dataAddr'
>;
