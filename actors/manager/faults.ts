import { daemonFault, Fault, lostLeadershipText, noLeaderText } from '../../domain/errors.ts';

/** There is no leader, and the request was certainly not carried out. */
export const noLeader = (): Fault => new Fault('Unknown', noLeaderText, 'daemon', 'no-leader');
export const isNoLeader = (error: unknown): boolean =>
  error instanceof Fault && error.reason === 'no-leader';

/** This manager's state has diverged from the state log, so it answers nothing. */
export const stateContradicted = (why: string): Fault =>
  daemonFault('Unavailable', `This manager's state has diverged from the state log: ${why}.`);

/** The leader was deposed with the command in flight: its outcome is unknown. Swarm's text. */
export const lostLeadership = (): Fault =>
  new Fault('Unknown', lostLeadershipText, 'manager', 'lost-leadership');
export const isLostLeadership = (error: unknown): boolean =>
  error instanceof Fault && error.reason === 'lost-leadership';

/** The leader did not reply in time: the outcome is unknown. Swarm's text. */
export const noAnswer = (): Fault =>
  new Fault('DeadlineExceeded', 'context deadline exceeded', 'manager', 'no-answer');

/** The request does not fit into a message or record; nothing was done. Swarm's text. */
export const tooLarge = (): Fault =>
  new Fault('Unknown', "raft: raft message is too large and can't be sent", 'manager', 'too-large');
