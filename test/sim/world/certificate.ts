import {
  provideRenewal,
  type renewalMachine,
} from '../../../actors/node/membership/certificate/renewal.machine.ts';
import { wantedRootPem } from '../../../domain/managers/ca/signing.ts';
import { ActorChild } from '../../../supervisors/child.ts';
import type { Registry } from '../../../supervisors/registry.ts';
import { inScope } from '../../../lib/scopes.ts';
import type { Cluster } from './cluster.ts';
import type { SimHost } from './daemon.ts';
import { keyText, pinOf, type Certificate as WorldCertificate } from './pki.ts';
import type { SimProcess } from '../../../simulation/process.ts';
import type { Random } from '../../../simulation/random.ts';

/** Of a host, which knows its own ID. */
export type Certificate = Omit<WorldCertificate, 'nodeId'>;

const lifeMs = 90 * 24 * 3_600_000;
/** As the daemon's: how long one manager has for its answer, ms. */
const askLimitMs = 30_000;

export interface RenewalOptions {
  readonly cluster: Cluster;
  readonly host: SimHost;
  readonly process: SimProcess;
  readonly registry: Registry;
  readonly random: Random;
  /** The new certificate is in use. */
  readonly onRenewed: () => void;
}

/** Keeps a host's certificate: the machine of `cmd/renew-node.ts`, with managers asked in this world. */
export class SimRenewal {
  readonly #options: RenewalOptions;
  #actor: ActorChild<typeof renewalMachine> | undefined;

  constructor(options: RenewalOptions) {
    this.#options = options;
  }

  now(): void {
    this.#actor?.actor.send({ type: 'renew' });
  }

  async run(scope: AbortSignal): Promise<void> {
    const { cluster, host, process, registry, random } = this.#options;
    let fail: (error: unknown) => void = () => undefined;
    const over = new Promise<void>((resolve, reject) => {
      fail = reject;
      scope.addEventListener('abort', () => resolve(), { once: true });
    });
    const report = (event: string, fields: object): void =>
      cluster.report(process, `renewal ${host.id}`, event, fields);
    const logic = provideRenewal({
      held: () => {
        const { issuer, role } = host.certificate;
        const notBefore = cluster.wallNow();
        const by = { subject: issuer, publicKey: issuer };
        return { notBefore, notAfter: notBefore + lifeMs, role, issuer: by };
      },
      hasBegun: () => host.pendingKey !== undefined,
      renew: (_, end) => inScope([end, scope], (own) => this.#renew(own)),
      now: () => cluster.wallNow(),
      random: () => random.next(),
      log: report,
    });
    const actor = new ActorChild<typeof renewalMachine>(
      { id: 'certificate', logic, input: () => undefined },
      { clock: process.clock, report, registry, address: 'renewal' },
      (exit) => fail(exit.kind === 'error' ? exit.error : new Error('the renewal has ended')),
    );
    this.#actor = actor;
    actor.start();
    try {
      await over;
    } finally {
      this.#actor = undefined;
      void actor.stop();
    }
  }

  /** One key however often it is tried, from the first manager that answers. */
  async #renew(end: AbortSignal): Promise<void> {
    const { host, random, onRenewed } = this.#options;
    if (host.pendingKey === undefined) host.disk.touch();
    const key = (host.pendingKey ??= random.id());
    let error: unknown = new Error('no manager');
    for (const manager of this.#managers()) {
      try {
        const issued = await this.#ask(manager, key);
        end.throwIfAborted();
        host.disk.touch();
        host.certificate = issued;
        host.pendingKey = undefined;
        return onRenewed();
      } catch (failure) {
        end.throwIfAborted();
        error = failure;
      }
    }
    throw error;
  }

  #managers(): readonly SimHost[] {
    const { cluster, random } = this.#options;
    const order = new Map(cluster.managers.map((host) => [host, random.next()]));
    return [...cluster.managers].sort((a, b) => (order.get(a) ?? 0) - (order.get(b) ?? 0));
  }

  /** One question over HTTPS, which may be lost or late, as may its answer. */
  #ask(manager: SimHost, key: string): Promise<Certificate> {
    const { cluster, process, random } = this.#options;
    const { clock, mishaps, network } = cluster;
    const wayMs = (): number =>
      random.between(network.link.latencyMinMs, network.link.latencyMaxMs);
    return new Promise((resolve, reject) => {
      const timer = process.clock.setTimeout(() => reject(new Error('no answer')), askLimitMs);
      const pass = (direction: 'request' | 'answer', arrive: () => void): void => {
        const fate = mishaps.draw('renewal', direction);
        if (fate === 'lost') return;
        clock.setTimeout(arrive, fate === 'late' ? mishaps.lateMs(askLimitMs) : wayMs());
      };
      const answer = (end: () => void): void =>
        pass('answer', () =>
          process.take(() => {
            process.clock.clearTimeout(timer);
            end();
          }),
        );
      pass('request', () => {
        this.#issue(manager, key).then(
          (issued) => answer(() => resolve(issued)),
          (error: unknown) => answer(() => reject(error as Error)),
        );
      });
    });
  }

  /** As the certificate issuer of that manager: a key is noted before a certificate for it is given away. */
  async #issue(manager: SimHost, key: string): Promise<Certificate> {
    const { cluster, host } = this.#options;
    const { id, certificate } = host;
    const view = manager.manager?.view();
    const node = view?.node(id);
    if (!manager.isUp || node === undefined || cluster.servers.isCut(manager.id, id))
      throw new Error(`${manager.id} cannot be reached`);
    const outcome = await manager.command('node.pin', {
      nodeId: id,
      key: keyText(key),
      heldKey: keyText(certificate.key),
      pin: pinOf(key),
      held: pinOf(certificate.key),
    });
    if (outcome.kind !== 'acknowledged') throw new Error(outcome.message);
    const state = manager.manager?.view().cluster();
    if (state === undefined) throw new Error('the manager has stopped');
    return { issuer: wantedRootPem(state), key, role: node.role };
  }
}
