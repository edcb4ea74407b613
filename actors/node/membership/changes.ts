import { daemonFault, type Fault } from '../../../domain/common/errors.ts';
import { limits } from '../../../domain/common/limits.ts';
import type { InitRequest, JoinRequest } from '../../../domain/managers/membership/requests.ts';
import { isManager, type NodeIdentity, type OwnAddresses } from '../identity.ts';
import { dockerTexts } from './swarm-texts.ts';

/** A change of the node's membership: a client's request, or a consequence of what the node's parts have found. */
export type MembershipChange =
  | { readonly kind: 'init'; readonly request: InitRequest }
  | { readonly kind: 'join'; readonly request: JoinRequest }
  | { readonly kind: 'leave'; readonly force: boolean }
  | { readonly kind: 'unlock'; readonly key: string }
  /** `natswarm follow`: the manager archives its diverged state, and adopts that of the others. */
  | { readonly kind: 'follow' }
  /** The node was promoted or demoted: its renewed certificate has this role. */
  | { readonly kind: 'role'; readonly role: 'manager' | 'worker' }
  /** The machine has other addresses. */
  | { readonly kind: 'move'; readonly addresses: OwnAddresses };

/** The changes that the node requests by itself. All other kinds come from clients. */
const ownKinds: ReadonlySet<MembershipChange['kind']> = new Set(['role', 'move']);

/** Reports whether one more change may wait. The node's own changes are counted separately, so that clients cannot block them. */
export function hasCapacityFor(
  change: MembershipChange,
  waiting: readonly { readonly change: MembershipChange }[],
): boolean {
  const isOwn = ownKinds.has(change.kind);
  const alike = waiting.filter((queued) => ownKinds.has(queued.change.kind) === isOwn);
  return alike.length < limits.membershipChangesWaitingMax;
}

/** The facts that decide what may be done with the node. */
export interface MembershipFacts {
  /** Undefined outside a swarm. */
  readonly identity: NodeIdentity | undefined;
  /** Whether the manager's keys are encrypted with an unlock key that this process does not have. */
  readonly isLocked: boolean;
  /** Whether the node is connected to the bus of a manager. */
  readonly isConnected: boolean;
  /** Docker's error text for a manager that leaves without `--force`. It says what the cluster would lose. */
  readonly leaveWarning: string;
}

/** The effects of the changes, one at a time. Each resolves when the disk and the node's parts agree with the change. */
export interface MembershipSteps {
  /** Creates a swarm, and returns the node's ID. */
  init(request: InitRequest): Promise<string>;
  /** Makes this manager the swarm's only one, and returns the node's ID. */
  forceNewCluster(request: InitRequest): Promise<string>;
  /** Sends requests to managers until one admits the node. Writes nothing once the scope has ended. */
  join(request: JoinRequest, scope: AbortSignal): Promise<void>;
  /** Brings a member back whose certificate is no longer accepted. */
  rejoin(request: JoinRequest): Promise<void>;
  unlock(key: string): Promise<void>;
  /** Waits until the manager runs. */
  comeUp(): Promise<void>;
  /** Refuses to unlock a swarm that is not locked. It rejects as soon as the manager runs. */
  refuseUnlock(): Promise<void>;
  leave(): Promise<void>;
  follow(): Promise<void>;
  changeRole(role: 'manager' | 'worker'): Promise<void>;
  move(addresses: OwnAddresses): Promise<void>;
}

/** States of the machine in which a change is made. */
export const courses = [
  'initializing',
  'forcingNewCluster',
  'joining',
  'rejoining',
  'unlocking',
  'refusingUnlock',
  'leaving',
  'following',
  'changingRole',
  'moving',
] as const;
/** The result of judging a change: a state of the machine, nothing at all, or a refusal. */
export type Course = (typeof courses)[number] | 'nothing' | Fault;

/**
 * Decides how a change is handled: it returns the machine state that carries it out, 'nothing', or the fault that refuses it.
 * @param isJoining whether a join continues in the background
 */
export function courseOf(
  change: MembershipChange,
  facts: MembershipFacts,
  isJoining: boolean,
): Course {
  const { identity } = facts;
  if (identity === undefined) return courseOutside(change, isJoining);
  switch (change.kind) {
    case 'init':
      if (!change.request.forceNewCluster) return refuse(dockerTexts.inSwarm);
      if (!isManager(identity)) return refuse(dockerTexts.notManager);
      return facts.isLocked ? refuse(dockerTexts.locked) : 'forcingNewCluster';
    case 'join':
      return isManager(identity) || facts.isConnected ? refuse(dockerTexts.inSwarm) : 'rejoining';
    case 'leave':
      if (change.force) return 'leaving';
      if (facts.isLocked) return refuse(dockerTexts.lockedLeave);
      return isManager(identity) ? refuse(facts.leaveWarning) : 'leaving';
    case 'unlock':
      return facts.isLocked ? 'unlocking' : 'refusingUnlock';
    case 'follow':
      return 'following';
    case 'role':
      return isManager(identity) === (change.role === 'manager') ? 'nothing' : 'changingRole';
    case 'move':
      return identity.advertiseHost === change.addresses.advertiseHost ? 'nothing' : 'moving';
  }
}

/** Decides how a change is handled on a node that is not in a swarm. */
function courseOutside({ kind }: MembershipChange, isJoining: boolean): Course {
  switch (kind) {
    case 'init':
      return isJoining ? refuse(dockerTexts.inSwarm) : 'initializing';
    case 'join':
      return isJoining ? refuse(dockerTexts.inSwarm) : 'joining';
    case 'leave':
      return isJoining ? 'leaving' : refuse(dockerTexts.notInSwarm);
    case 'unlock':
      return refuse(dockerTexts.notManager);
    case 'follow':
      return daemonFault('FailedPrecondition', dockerTexts.noContradiction);
    case 'role':
    case 'move':
      return 'nothing';
  }
}

const refuse = (message: string): Fault => daemonFault('Unavailable', message);
