import {
  daemonFault,
  Fault,
  lostLeadershipText,
  noLeaderText,
} from '../../domain/common/errors.ts';

/** Returns the fault for a request that was certainly not carried out, because there is no leader. */
export const noLeader = (): Fault => new Fault('Unknown', noLeaderText, 'daemon', 'no-leader');
export const isNoLeader = (error: unknown): boolean =>
  error instanceof Fault && error.reason === 'no-leader';

/** Returns the fault of a manager that serves no requests, because its state has diverged from the state log. */
export const stateContradicted = (why: string): Fault =>
  daemonFault('Unavailable', `This manager's state has diverged from the state log: ${why}.`);

/** Returns the fault for a command whose outcome is unknown, because the leader was deposed meanwhile. The text is Swarm's. */
export const lostLeadership = (): Fault =>
  new Fault('Unknown', lostLeadershipText, 'manager', 'lost-leadership');
export const isLostLeadership = (error: unknown): boolean =>
  error instanceof Fault && error.reason === 'lost-leadership';

/** Returns the fault for a command whose outcome is unknown, because the leader did not reply in time. The text is Swarm's. */
export const noResponse = (): Fault =>
  new Fault('DeadlineExceeded', 'context deadline exceeded', 'manager', 'no-answer');

/** Returns the fault for a request that does not fit into a message or record. Nothing was done. The text is Swarm's. */
export const tooLarge = (): Fault =>
  new Fault('Unknown', "raft: raft message is too large and can't be sent", 'manager', 'too-large');
