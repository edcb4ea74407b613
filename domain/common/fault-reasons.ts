import { errorText, type FaultReason, lostLeadershipText, noLeaderText } from './errors.ts';

/** Maps error texts to reasons, for errors without a `reason`. natswarm 0.1 sends those during `node upgrade` and `natswarm backup`. */
const earlierTexts: readonly (readonly [FaultReason, string | RegExp])[] = [
  ['no-leader', noLeaderText],
  ['lost-leadership', lostLeadershipText],
  ['no-answer', /^context deadline exceeded$|^no answer within /],
  ['too-large', "raft: raft message is too large and can't be sent"],
  ['out-of-sequence', 'update out of sequence'],
  ['stack-busy', /^stack \S+ is busy: /],
  ['port-in-use', /^port \S+ is already in use on node/],
  [
    'several-addresses',
    /^could not choose an IP address to advertise since this system has multiple/,
  ],
  ['join-continues', /^Timeout was reached before node joined\./],
];

export function reasonByText(message: string): FaultReason | undefined {
  const text = message.replace(/^rpc error: code = \w+ desc = /, '');
  return earlierTexts.find(([, one]) =>
    typeof one === 'string' ? one === text : one.test(text),
  )?.[0];
}

/** Reports whether an error from the leader, the HTTP API or the bus has one of these reasons. */
export function hasReason(error: unknown, ...reasons: readonly FaultReason[]): boolean {
  const { reason = reasonByText(errorText(error)) } = (error ?? {}) as { readonly reason?: string };
  return reasons.some((one) => one === reason);
}

/** Reports whether the leader was lost while it had the request, which therefore may or may not have been applied. */
export const isOutcomeUnknown = (error: unknown): boolean =>
  hasReason(error, 'lost-leadership', 'no-answer');

/** Reports whether a manager has responded, but no leader has. These errors have Swarm's codes, which are not `Unavailable`. */
export const isLeaderless = (error: unknown): boolean =>
  hasReason(error, 'no-leader') || isOutcomeUnknown(error);
