/** Decides when a node renews its certificate. */
import { backoffMs } from '../../../lib/async.ts';
import type { NodeRole } from '../../model/spec.ts';
import type { IssuerId } from './ports.ts';

/** How long before their issuance certificates become valid (swarm-compat §4.9), ms. */
const backdateMs = 3_600_000;
/** Fractions of a certificate's lifetime. It is renewed between `least` and `most`, and is overdue from `late` on. */
const lifeShare = { least: 0.5, most: 0.8, late: 0.9 } as const;
const retry = { firstMs: 5_000, maxMs: 3_600_000 } as const;

export interface HeldCertificate {
  readonly notBefore: number;
  readonly notAfter: number;
  readonly issuer: IssuerId;
  readonly role: NodeRole;
}

/** The role and issuer that the manager wants; absent fields are not checked. */
export interface WantedCertificate {
  readonly issuer?: IssuerId;
  readonly role?: NodeRole;
}

export interface Renewal {
  /** Wall clock, ms. A time in the past means now. */
  readonly at: number;
  readonly reason: 'issuer' | 'role' | 'age';
}

/**
 * Schedules the renewal: at once if the certificate is not what the manager wants, otherwise between 50 and 80 % of its lifetime,
 * so that nodes which joined together do not renew together. `random` in [0, 1) must be drawn once per certificate. The lifetime
 * counts from the issuance: with the backdated hour, a certificate of one hour, the shortest that Swarm allows, would be due at once.
 */
export function renewalOf(
  held: HeldCertificate,
  wanted: WantedCertificate,
  random: number,
): Renewal {
  if (wanted.issuer !== undefined && !isSameIssuer(held.issuer, wanted.issuer))
    return { at: 0, reason: 'issuer' };
  if (wanted.role !== undefined && wanted.role !== held.role) return { at: 0, reason: 'role' };
  return { at: renewAt(held, random), reason: 'age' };
}

/** Returns the time at which a certificate is renewed because of its age. */
export const renewAt = (held: Validity, random: number): number =>
  timeAtFraction(held, lifeShare.least + random * (lifeShare.most - lifeShare.least));

/** Returns the time after which an unrenewed certificate needs an operator's attention, because many attempts have failed. */
export const renewBy = (held: Validity): number => timeAtFraction(held, lifeShare.late);

export type Validity = Pick<HeldCertificate, 'notBefore' | 'notAfter'>;

/** Returns the time at which this fraction of the certificate's lifetime has passed. */
function timeAtFraction({ notBefore, notAfter }: Validity, share: number): number {
  const issuedAt = notBefore + backdateMs;
  // An external CA may backdate less, or not at all.
  const from = issuedAt < notAfter ? issuedAt : notBefore;
  return Math.round(from + (notAfter - from) * share);
}

const isSameIssuer = (a: IssuerId, b: IssuerId): boolean =>
  a.subject === b.subject && a.publicKey === b.publicKey;

/**
 * Schedules the next attempt after the `failures`-th failure in a row: after 5 s, 10 s, 20 s, … up to an hour, reduced by up to a
 * half at random, and within half of the certificate's remaining lifetime.
 */
export function renewalRetryAt(
  failures: number,
  { notAfter }: Pick<HeldCertificate, 'notAfter'>,
  now: number,
  random: number,
): number {
  const delayMs = backoffMs(retry, Math.max(1, failures), 1 - random);
  const left = notAfter - now;
  return Math.round(
    now + (left > 0 ? Math.min(delayMs, Math.max(retry.firstMs, left / 2)) : delayMs),
  );
}
