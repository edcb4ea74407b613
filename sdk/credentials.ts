import { randomUUID, X509Certificate } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellWord } from '../domain/common/shell.ts';
import { inScope } from '../lib/scopes.ts';
import { SwarmError } from './errors.ts';
import type { ClientTls } from './handshake.ts';
import { probe, type ProbeResult } from './probe.ts';
import type { ClientCertificate, Grant } from './renewal.ts';

/** The contents of client.json. */
interface Identity {
  readonly id: string;
  /** The managers' bus addresses, as `host:port`. */
  readonly servers: readonly string[];
  /** The entries of `servers` that came from the managers, not from the user. Such an entry is dropped when its manager leaves. */
  readonly reported?: readonly string[];
  /** Set for a task, whose node keeps the files current. */
  readonly renewedBy?: 'node';
}

/** The certificate is renewed when this share of its life is left. */
const leftShare = 0.4;
/** How long a node may take to renew a task's certificate after it was cut off, ms. */
const nodeRenewalMs = 60_000;
/** The TLS server name, which only managers' certificates have. */
const servername = 'swarm-manager';

/**
 * The credentials in a directory that `natswarm client create` or a task's node has written. Each use reads the files, which may have been
 * renewed.
 *
 * It also tracks which addresses to dial. They have two sources: client.json lists some, and the managers report their own. An address
 * that the managers have once reported is dropped when they stop reporting it. One that only the user has listed stays.
 */
export class Credentials implements ClientCertificate {
  readonly id: string;
  readonly #dir: string;
  readonly #isOfTask: boolean;
  /** The addresses that the managers have named last. */
  #reported: readonly string[];
  /** All addresses that the managers have ever named. One that is no longer in `#reported` belongs to a former manager. */
  readonly #everReported: Set<string>;
  /** The addresses in client.json. */
  #listed: readonly string[];

  constructor(dir: string) {
    this.#dir = dir;
    const { id, servers, reported = [], renewedBy } = this.#identity();
    this.id = id;
    this.#listed = servers;
    this.#reported = servers.filter((server) => reported.includes(server));
    this.#everReported = new Set(this.#reported);
    this.#isOfTask = renewedBy === 'node';
  }

  tls(): ClientTls {
    return { cert: this.#read('cert.pem'), key: this.key(), ca: this.#read('ca.pem'), servername };
  }

  /**
   * Returns the bus addresses to dial, without those of former managers. Addresses that only the file lists stay, because the user may
   * reach a manager through them.
   */
  servers(): string[] {
    const userListed = this.#listed.filter((server) => !this.#everReported.has(server));
    return [...userListed, ...this.#reported];
  }

  /** Adopts the managers' current addresses, and saves them for the program's next start. */
  takeServers(reported: readonly string[]): void {
    if (reported.length === 0) return;
    this.#reported = reported;
    for (const server of reported) this.#everReported.add(server);
    try {
      if (!this.#isOfTask) this.#saveServers();
    } catch {
      // a read-only directory works until its certificate is due, and the renewal warns then
    }
  }

  /** Writes the current addresses to client.json, because all managers that it lists may be gone at the program's next start. */
  #saveServers(): void {
    const stored = this.#identity();
    // the user may have edited the file, or created another client in its place
    if (stored.id !== this.id) return;
    this.#listed = stored.servers;
    const servers = this.servers();
    const isUnchanged = servers.toSorted().join() === stored.servers.toSorted().join();
    if (isUnchanged) return;
    const identity: Identity = { ...stored, servers, reported: this.#reported };
    this.#write('client.json', `${JSON.stringify(identity, undefined, 2)}\n`);
  }

  key(): string {
    return this.#read('key.pem');
  }

  /** Reports whether to renew the certificate: it is near its expiry, or the swarm's root CAs (`roots`) have changed. */
  isDue(roots: string): boolean {
    if (this.#isOfTask) return false;
    const { validFrom, validTo } = new X509Certificate(this.#read('cert.pem'));
    const expiresAt = Date.parse(validTo);
    const lifetimeMs = expiresAt - Date.parse(validFrom);
    const hasOtherRoots = this.#read('ca.pem').trim() !== roots.trim();
    return hasOtherRoots || expiresAt - Date.now() < lifetimeMs * leftShare;
  }

  /** Stores a renewed certificate, together with the root CAs and addresses that the manager has sent with it. */
  take({ Certificate, Roots, Servers }: Grant): void {
    // The roots are written first, so that managers that already use a new root are trusted from here on.
    this.#write('ca.pem', Roots);
    this.#write('cert.pem', Certificate);
    this.takeServers(Servers);
  }

  /** Returns why no manager accepts a connection, or undefined if one does. Never rejects. */
  async diagnose(downMs: number, signal: AbortSignal): Promise<SwarmError | undefined> {
    try {
      this.#listed = this.#identity().servers;
      const tls = this.tls();
      const results = await Promise.all(
        this.servers().map((one) => inScope([signal], (scope) => probe(one, this.id, tls, scope))),
      );
      return this.#errorFor(results, downMs);
    } catch (error) {
      return new SwarmError('Unavailable', `cannot read the credentials: ${String(error)}`);
    }
  }

  /**
   * Turns the probes of all managers into one error. The first matching case applies:
   * - A manager has accepted the connection: no error.
   * - A manager says that the client was removed, or has rejected the certificate: `Unauthenticated`.
   * - Otherwise: `Unavailable`.
   * @param downMs how long the connection has been down
   */
  #errorFor(results: readonly ProbeResult[], downMs: number): SwarmError | undefined {
    const anyProbeWas = (wanted: ProbeResult['outcome']): boolean =>
      results.some(({ outcome }) => outcome === wanted);
    const dir = this.#dir;
    if (anyProbeWas('accepted')) return undefined;
    if (anyProbeWas('removed')) {
      const text = this.#isOfTask
        ? 'this task has no access to the bus any more, because the swarm has ended it or given up its node'
        : `the client in ${dir} was removed from the swarm. To restore its access, run on a manager: natswarm client create NAME ${shellWord(dir)} --allow PERMISSION…, and restart this program`;
      return new SwarmError('Unauthenticated', text, 'client-removed');
    }
    const details = results.map(({ server, detail }) => `${server}: ${detail}`).join(', ');
    // A task's rejected certificate counts as an outage at first, because its node may be about to renew it.
    const mayBeRenewedSoon = this.#isOfTask && downMs < nodeRenewalMs;
    if (anyProbeWas('rejected') && !mayBeRenewedSoon) {
      const remedy = this.#isOfTask
        ? 'Its node has not renewed it; run natswarm doctor on that node'
        : `Run on a manager: natswarm client renew ${shellWord(dir)}, and keep that directory writable, so that the SDK can renew it`;
      const text = `the certificate in ${dir} is no longer accepted (${details}): it has expired, or the swarm's CA was rotated or is another one. ${remedy}`;
      return new SwarmError('Unauthenticated', text, 'certificate-rejected');
    }
    return new SwarmError(
      'Unavailable',
      `no manager accepts a connection to the bus (${details}). ${this.#advice(results)}`,
    );
  }

  #advice(results: readonly ProbeResult[]): string {
    if (!this.#isOfTask)
      return `To check the way, run: natswarm client check ${shellWord(this.#dir)}`;
    if (results.every(({ server }) => /^(?:127\.|\[::1\])/.test(server)))
      return 'The managers advertise a loopback address, which a task reaches only on the network host';
    if (results.every(({ detail }) => detail === 'ENETUNREACH'))
      return 'This task has no route out of its networks. Attach its service to a network that is not internal';
    return 'Check that the managers are running, and that their firewalls admit this node and its containers on that port';
  }

  #identity(): Identity {
    return JSON.parse(this.#read('client.json')) as Identity;
  }

  #read(name: string): string {
    return readFileSync(join(this.#dir, name), 'utf8');
  }

  /** Replaces the file atomically. */
  #write(name: string, text: string): void {
    const next = join(this.#dir, `.${name}.${randomUUID()}`);
    writeFileSync(next, text, { mode: 0o600, flag: 'wx' });
    renameSync(next, join(this.#dir, name));
  }
}
