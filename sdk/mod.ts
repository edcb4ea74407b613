/** `natswarm/sdk`: the Node.js client for a swarm's bus. */
import { randomUUID, X509Certificate } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'nats';
import { ClientLink, connectionOptions } from './link.ts';
import type { ClientCertificate } from './renewal.ts';
import { AnySwarm } from './swarm.ts';

export * from './common.ts';

/** The file that `natswarm client create` writes beside the certificate. */
interface Identity {
  readonly id: string;
  /** The managers' bus addresses, as `host:port`. */
  readonly servers: readonly string[];
}

export class Swarm extends AnySwarm {
  /**
   * Connects to the swarm. The certificate on disk is renewed automatically before it expires and after a root CA rotation.
   * @param dir the credentials directory from `natswarm client create`; defaults to NATSWARM_CLIENT
   */
  static async connect(dir = process.env['NATSWARM_CLIENT']): Promise<Swarm> {
    if (dir === undefined)
      throw new Error(
        'no client: say which folder `natswarm client create` made, or set NATSWARM_CLIENT',
      );
    const { id, servers } = JSON.parse(readFileSync(join(dir, 'client.json'), 'utf8')) as Identity;
    // The files are read for each connection, so a renewed certificate is used. The library passes `servername` on, though its types omit
    // it: only managers have this name.
    const tls = {
      certFile: join(dir, 'cert.pem'),
      keyFile: join(dir, 'key.pem'),
      caFile: join(dir, 'ca.pem'),
      servername: 'swarm-manager',
    };
    const connection = await connect({ ...connectionOptions(id), servers: [...servers], tls });
    return new Swarm(new ClientLink(id, connection), holderIn(dir, id));
  }
}

/** The certificate is renewed when this share of its life is left. */
const leftShare = 0.4;

function holderIn(dir: string, id: string): ClientCertificate {
  const read = (name: string): string => readFileSync(join(dir, name), 'utf8');
  /** Replaces the file atomically. */
  const write = (name: string, text: string): void => {
    const next = join(dir, `.${name}.${randomUUID()}`);
    writeFileSync(next, text, { mode: 0o600, flag: 'wx' });
    renameSync(next, join(dir, name));
  };
  return {
    key: () => read('key.pem'),
    isDue: (roots) => {
      const { validFrom, validTo } = new X509Certificate(read('cert.pem'));
      const [from, to] = [Date.parse(validFrom), Date.parse(validTo)];
      return read('ca.pem').trim() !== roots.trim() || to - Date.now() < (to - from) * leftShare;
    },
    take: ({ Certificate, Roots, Servers }) => {
      // the roots first: managers that already have the new one are trusted from here on
      write('ca.pem', Roots);
      write('cert.pem', Certificate);
      write('client.json', `${JSON.stringify({ id, servers: Servers }, undefined, 2)}\n`);
    },
  };
}
