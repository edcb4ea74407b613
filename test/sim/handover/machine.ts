import type { KeyLock } from '../../../actors/node/manager/log-membership.ts';
import type { JoinHandler } from '../../../actors/node/manager/ports.ts';
import { daemonFault, Fault } from '../../../domain/common/errors.ts';
import { pause } from '../../../lib/clock.ts';
import { certificateText } from '../world/pki.ts';
import type { SimProcess } from '../../../simulation/process.ts';
import type { Random } from '../../../simulation/random.ts';
import type { Files } from './disk.ts';
import { exchange } from './exchange.ts';
import type { HandoverHost } from './host.ts';
import type { HandoverWorld } from './world.ts';

/** Before a connection that was refused is tried again, ms. */
const againMs = 100;

/** A machine as one incarnation of its daemon uses it: whatever the daemon does after its death has no effect. */
export class Machine {
  readonly world: HandoverWorld;
  readonly host: HandoverHost;
  readonly process: SimProcess;
  readonly random: Random;
  readonly #onCertificates = new Set<() => void>();
  /** What the manager's keys lie under is known to this process. */
  #knowsKey = false;

  constructor(world: HandoverWorld, host: HandoverHost, process: SimProcess, random: Random) {
    this.world = world;
    this.host = host;
    this.process = process;
    this.random = random;
  }

  get files(): Files {
    return this.host.disk.files;
  }
  write(change: Partial<Files>): void {
    if (this.process.alive) this.host.disk.files = { ...this.files, ...change };
  }
  /** A write before or behind which the machine may lose its power. */
  step(what: string, run: () => void): void {
    if (!this.process.alive) return;
    this.world.step(this.host, what, () => {
      if (this.process.alive) run();
    });
  }

  /** Other certificates or roots from now on. */
  writeCertificates(change: Partial<Files>): void {
    this.write(change);
    if (this.process.alive) for (const listener of this.#onCertificates) listener();
  }
  onCertificates(listener: () => void): () => void {
    this.#onCertificates.add(listener);
    return () => this.#onCertificates.delete(listener);
  }

  /** As the node's files: what an older version of the cluster says does nothing; when locking begins, so does a renewal. */
  applyLock({ version, unlockKey }: KeyLock): boolean {
    const { lock } = this.files;
    if (version <= lock.version || unlockKey === lock.unlockKey) return false;
    const isNew = lock.unlockKey === undefined;
    this.write({
      lock: { version, ...(unlockKey !== undefined && { unlockKey }) },
      ...(isNew && { pendingKey: this.random.id() }),
    });
    this.#knowsKey = true;
    return true;
  }
  isLocked(): boolean {
    return this.files.lock.unlockKey !== undefined && !this.#knowsKey;
  }
  unlock(key: string): boolean {
    this.#knowsKey = key === this.files.lock.unlockKey;
    return this.#knowsKey;
  }

  /** Resolves when it is so, never for a dead daemon. Rejects when the scope ends. */
  async until(isSo: () => boolean, scope: AbortSignal): Promise<void> {
    await this.process.guard(Promise.resolve());
    while (!isSo()) {
      await pause(this.process.clock, againMs, scope);
      scope.throwIfAborted();
    }
  }

  /** A question to the join listener at `addr`; `certificate`: what this machine shows. */
  ask<T>(
    what: string,
    limitMs: number,
    addr: string,
    scope: AbortSignal,
    act: (answers: JoinHandler, certificate: Uint8Array) => T | Promise<T>,
  ): Promise<T> {
    const { certificate } = this.files;
    const shown = certificate === undefined ? '' : certificateText(certificate);
    const asked = async (): Promise<T> => {
      const other = this.world.others(this.host).find((host) => host.joinAddr === addr);
      if (other === undefined) throw daemonFault('Unavailable', `${addr} cannot be reached`);
      return other.answer((answers) => act(answers, Buffer.from(shown)));
    };
    const answered = exchange(this.world, what, limitMs, asked).catch((error: unknown) => {
      throw error instanceof Fault ? error : daemonFault('Unavailable', String(error));
    });
    return this.process.guard(within(scope, answered));
  }
}

function within<T>(scope: AbortSignal, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(new Error('aborted'));
    if (scope.aborted) abort();
    else scope.addEventListener('abort', abort, { once: true });
    promise.then(resolve, reject).finally(() => scope.removeEventListener('abort', abort));
  });
}
