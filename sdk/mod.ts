/** `natswarm/sdk`: the Node.js client for a swarm's bus. */
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { connect, type NatsConnection } from 'nats';
import { errorText } from '../domain/errors.ts';
import { pause, systemClock } from '../lib/clock.ts';
import { untilDone } from '../lib/scopes.ts';
import { Credentials } from './credentials.ts';
import { SwarmError } from './errors.ts';
import { ClientLink, type ConnectOptions, connectionOptions } from './link.ts';
import { AnySwarm } from './swarm.ts';

export * from './common.ts';

export class Swarm extends AnySwarm {
  /**
   * Connects to the swarm. The certificate on disk is renewed automatically before it expires and after a root CA rotation. Rejects
   * with a `SwarmError` that names the cause if no manager accepts the connection.
   * @param dir the credentials directory from `natswarm client create`; defaults to NATSWARM_CLIENT
   */
  static async connect(
    dir = process.env['NATSWARM_CLIENT'],
    options: ConnectOptions = {},
  ): Promise<Swarm> {
    if (dir === undefined)
      throw new Error(
        'no client: say which folder `natswarm client create` made, or set NATSWARM_CLIENT. A service gets that variable with the label natswarm.client.allow',
      );
    const credentials = new Credentials(dir);
    const connection = await connectWith(credentials);
    const link = new ClientLink(credentials.id, connection, {
      ...options,
      newHolder: () =>
        `${hostname().replace(/[^\w.-]/g, '')}/${process.pid}/${randomUUID().slice(0, 8)}`,
      diagnose: (downMs) => credentials.diagnose(downMs),
    });
    credentials.onServers = (servers) => connection.setServers(servers);
    return new Swarm(link, credentials);
  }
}

/** A connection that takes longer is examined, ms. The NATS client would wait 20 s for each manager that rejects the certificate. */
const slowMs = 1_000;

async function connectWith(credentials: Credentials): Promise<NatsConnection> {
  const { id, tls } = credentials;
  const connecting = connect({ ...connectionOptions(id), servers: credentials.servers(), tls });
  const early = await untilDone(new AbortController().signal, (scope) =>
    Promise.race([connecting, pause(systemClock, slowMs, scope)]),
  ).catch(() => undefined);
  if (early !== undefined) return early;
  const diagnosis = credentials.diagnose();
  const refused = diagnosis.then((error) => {
    if (error?.code !== 'Unauthenticated') return connecting;
    throw error;
  });
  return Promise.race([connecting, refused]).catch(async (error: unknown) => {
    connecting.then((late) => late.close()).catch(() => undefined);
    // a manager may accept the probe a moment after it has turned this connection away
    const text = `the connection to the bus failed (${errorText(error)}); try again`;
    throw (await diagnosis) ?? new SwarmError('Unavailable', text);
  });
}
