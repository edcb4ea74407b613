import type { HeldCertificate } from '../../../../domain/managers/ca/renewal.ts';
import type { Runtime } from '../../../../lib/runtime.ts';
import type { Part } from '../../../../supervisors/trees.ts';
import { firstOf } from '../join/joining.ts';
import { provideRenewal } from './renewal.machine.ts';

/** A new key that has no certificate yet, and its signing request. */
export interface PendingKey {
  readonly key: string;
  readonly request: string;
}

/** The node's certificate and keys on its disk. What is written is durable when the method returns. */
export interface CertificateDisk<T> {
  held(): HeldCertificate;
  /** Reports whether a renewal is in progress. */
  hasBegun(): boolean;
  /** Returns the key of the renewal in progress, and generates one if there is none. */
  begin(): PendingKey;
  /** Reports whether this is still the pending key. It is replaced when autolock is enabled meanwhile. */
  isPending(key: PendingKey): boolean;
  /** Puts the issued certificate and its pending key into use. */
  take(key: PendingKey, issued: T): void;
  /** Replaces an expired certificate without another manager. Returns whether that was possible. */
  takeOwn(): boolean;
}

export interface RenewingManagers<T> {
  /** Returns the managers' addresses (`host:port`), in the order in which they are tried. */
  known(): readonly string[];
  /** Sends a signing request to one manager. Rejects with the manager's `Fault`. */
  renew(addr: string, request: string, scope: AbortSignal): Promise<T>;
}

export interface NodeRenewalOptions<T> extends Pick<Runtime, 'wallNow' | 'random' | 'report'> {
  readonly disk: CertificateDisk<T>;
  readonly managers: RenewingManagers<T>;
  /** Called with the manager's response, after the new certificate is in place. */
  readonly onIssued: (issued: T) => void;
}

/** Returns the supervised child that renews this node's certificate. */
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

/** Returns a warning for the user if the certificate has expired, and otherwise ''. */
export const expiryWarningOf = ({ notAfter }: HeldCertificate, now: number): string =>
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
