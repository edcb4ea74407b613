/**
 * The error type that decisions return to clients.
 * `code` is a gRPC status name, because Swarm's clients see `rpc error: code = <code> desc = <text>`;
 * `origin: 'daemon'` marks texts of Docker's daemon itself, shown without that prefix (swarm-compat §2.2).
 */
export const faultCodes = [
  'InvalidArgument',
  'FailedPrecondition',
  'OutOfRange',
  'NotFound',
  'AlreadyExists',
  'PermissionDenied',
  'Unauthenticated',
  'Unimplemented',
  'Unavailable',
  'Unknown',
  'Aborted',
  'Internal',
  'DeadlineExceeded',
  'ResourceExhausted',
] as const;
export type FaultCode = (typeof faultCodes)[number];

/** Machine-readable reasons for cases in which the code is not specific enough. */
export const faultReasons = [
  'no-leader',
  'lost-leadership',
  'no-container',
  'too-fast',
  'too-many-requests',
  'driver-failed',
  'not-holder',
  'client-removed',
  'no-answer',
  'too-large',
  'out-of-sequence',
  'stack-busy',
  'port-in-use',
  'several-addresses',
  'join-continues',
  'plugin-missing',
  'too-many-jobs',
  'volume-in-use',
] as const;
export type FaultReason = (typeof faultReasons)[number];

export class Fault extends Error {
  override readonly name = 'Fault';
  readonly code: FaultCode;
  readonly origin: 'manager' | 'daemon';
  readonly reason: FaultReason | undefined;

  constructor(
    code: FaultCode,
    message: string,
    origin: 'manager' | 'daemon' = 'manager',
    reason?: FaultReason,
  ) {
    super(message);
    this.code = code;
    this.origin = origin;
    this.reason = reason;
  }
}

/** Creates a fault that clients see as an error of Docker's daemon, without the gRPC prefix. */
export const daemonFault = (code: FaultCode, message: string, reason?: FaultReason): Fault =>
  new Fault(code, message, 'daemon', reason);

/** Returns the message of anything that was thrown. */
export const errorText = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

export const noLeaderText =
  "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.";
export const lostLeadershipText = 'raft: failed to process the request: node lost leader status';
