import type { AlertTarget } from '../../model/alerting.ts';
import { textDigest } from '../../orchestration/network/table-digest.ts';
import { listed } from '../../common/words.ts';

/** A mail server accepts or refuses each recipient separately. The addresses are part of a secret, so they are neither stored nor shown. */

export interface Refusal {
  /** The recipient's `recipientId`. */
  readonly id: number;
  /** The recipient's position in `TO`, starting at 1. */
  readonly position: number;
  /** The SMTP reply code. */
  readonly code: number;
}

/** Returns a digest that identifies a recipient. Unlike a position, it stays the same when `TO` is edited between two attempts. */
export const recipientId = (address: string): number => textDigest(address);

export const isTemporary = ({ code }: Refusal): boolean => code < 500;

export function refusalText(refused: readonly Refusal[]): string {
  const each = refused.map(({ position, code }) => `recipient ${position} (${code})`);
  const verb = refused.every(isTemporary) ? 'deferred' : 'rejected';
  return `the server has ${verb} ${listed(each, 5)} of TO`;
}

/** Returns why some recipients lack a message that others have received, or undefined if none does. */
export const recipientError = ({ deferred, undelivered }: AlertTarget): string | undefined =>
  [deferred?.at(-1)?.error, undelivered].filter(Boolean).join('; ') || undefined;
