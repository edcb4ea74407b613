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
  // With its first certificate as a manager, the node has no connections between servers yet, so its old key needs no pin.
  const keepsHeldKey = held !== undefined && held !== requested && pins.length > 0;
  const current = keepsHeldKey ? [held, requested] : [requested];
  const former = pins.filter((pin) => !current.includes(pin));
  const wasSeenWithin = (pin: string, ms: number): boolean => now - (pinsSeenAt[pin] ?? 0) < ms;

  const reordered = [...former, ...current];
  const isUnchanged =
    reordered.length === pins.length && reordered.every((pin, i) => pin === pins[i]);
  // To save writes, unchanged pins get new timestamps only after half of their retention time.
  const hasFreshTimestamp = (pin: string): boolean =>
    wasSeenWithin(pin, limits.formerKeyRetentionMs / 2);
  if (isUnchanged && current.every(hasFreshTimestamp)) return undefined;

  const unexpired = former.filter((pin) => wasSeenWithin(pin, limits.formerKeyRetentionMs));
  const formerMax = limits.pinnedKeysMax - current.length;
  const newPins = [...unexpired.slice(-formerMax), ...current];
  const seenAt = (pin: string): number => (current.includes(pin) ? now : (pinsSeenAt[pin] ?? 0));
  return {
    pins: newPins,
    pinsSeenAt: Object.fromEntries(newPins.map((pin) => [pin, seenAt(pin)])),
  };
}
