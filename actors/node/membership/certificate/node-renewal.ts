import type { HeldCertificate } from '../../../../domain/ca/renewal.ts';
import type { Runtime } from '../../../../lib/runtime.ts';
import type { Part } from '../../../../supervisors/trees.ts';
import { firstOf } from '../join/joining.ts';
import { provideRenewal } from './renewal.machine.ts';

/** A key that a certificate is asked for, and the request. */
export interface PendingKey {
  readonly key: string;
  readonly request: string;
}

/** The node's certificate and keys on its disk. What is written is durable when the method returns. */
export interface CertificateDisk<T> {
  held(): HeldCertificate;
  /** A renewal has begun and has not ended. */
  hasBegun(): boolean;
  /** The key of the renewal that has begun; drawn where none has. */
  begin(): PendingKey;
  /** False when the key has been replaced meanwhile, because managers lock now. */
  isPending(key: PendingKey): boolean;
  /** The certificate, with the pending key, is the one in use. */
  take(key: PendingKey, issued: T): void;
  /** Replaces an expired certificate without another manager. Returns whether that was possible. */
  takeOwn(): boolean;
}

export interface RenewingManagers<T> {
  /** `host:port`, in the order of the attempts. */
  known(): readonly string[];
  /** Rejects with the manager's `Fault`. */
  renew(addr: string, request: string, scope: AbortSignal): Promise<T>;
}

export interface NodeRenewalOptions<T> extends Pick<Runtime, 'wallNow' | 'random' | 'report'> {
  readonly disk: CertificateDisk<T>;
  readonly managers: RenewingManagers<T>;
  /** Called with the answer, after the new certificate is in place. */
  readonly onIssued: (issued: T) => void;
}

/** The supervised child that keeps this node's certificate in force. */
export const renewalPart = <T>(options: NodeRenewalOptions<T>): Part => {
  const { disk, wallNow, random, report } = options;
  return {
    logic: provideRenewal({
      held: () => disk.held(),
      hasBegun: () => disk.hasBegun(),
      renew: (first, signal) => renew(options, first, signal),
      now: wallNow,
      random,
      log: report,
    }),
    input: () => undefined,
  };
};

/** A warning about the certificate for the user; '' for none. */
export const complaintOf = ({ notAfter }: HeldCertificate, now: number): string =>
  now <= notAfter
    ? ''
    : 'the certificate of this node has expired; if no manager renews it, let it back in with "docker swarm join" and a token';

/** Gets a certificate for the pending key. One for a key that was replaced meanwhile is useless. */
async function renew<T>(
  { disk, managers, onIssued, wallNow }: NodeRenewalOptions<T>,
  first: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (disk.held().notAfter < wallNow() && disk.takeOwn()) return;
  for (;;) {
    const pending = disk.begin();
    const addrs = [...(first === undefined ? [] : [first]), ...managers.known()];
    const issued = await firstOf(addrs, (addr) => managers.renew(addr, pending.request, signal));
    signal.throwIfAborted();
    if (!disk.isPending(pending)) continue;
    disk.take(pending, issued);
    return onIssued(issued);
  }
}
