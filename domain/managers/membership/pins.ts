import { limits } from '../../common/limits.ts';
import type { Node } from '../../model/objects.ts';

/** The pins (digests of public keys) with which a manager's nats-server may connect to the other managers' servers. */
export type PinnedKeys = Pick<Node, 'pins' | 'pinsSeenAt'>;

/**
 * Returns the pinned keys after a certificate request for the key `requested`, the newest last, or undefined if nothing changes.
 * The key in use always stays. Earlier keys stay for a while, because connections made with a key are closed when it loses its pin.
 * @param held The key in use, which the node has proved to own; undefined if it is `requested`.
 */
export function pinsAfter(
  { pins = [], pinsSeenAt = {} }: PinnedKeys,
  requested: string,
  held: string | undefined,
  now: number,
): PinnedKeys | undefined {
  // with its first certificate as a manager, the node has no connections between servers yet
  const current =
    held === undefined || held === requested || pins.length === 0 ? [requested] : [held, requested];
  const isRecent = (pin: string, ms: number): boolean => now - (pinsSeenAt[pin] ?? 0) < ms;
  const ordered = [...pins.filter((pin) => !current.includes(pin)), ...current];
  const isSame = ordered.length === pins.length && ordered.every((pin, i) => pin === pins[i]);
  // To save writes, unchanged pins get new timestamps only after half of their retention time.
  if (isSame && current.every((pin) => isRecent(pin, limits.formerKeyRetentionMs / 2)))
    return undefined;
  const former = ordered
    .slice(0, -current.length)
    .filter((pin) => isRecent(pin, limits.formerKeyRetentionMs));
  // The negative index keeps the newest former pins that fit beside the current ones.
  const next = [...former.slice(current.length - limits.pinnedKeysMax), ...current];
  return {
    pins: next,
    pinsSeenAt: Object.fromEntries(
      next.map((pin) => [pin, current.includes(pin) ? now : (pinsSeenAt[pin] ?? 0)]),
    ),
  };
}
