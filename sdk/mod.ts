/** `natswarm/sdk`: the Node.js client for a swarm's bus. */
import { connectWith } from './connect.ts';
import { Credentials } from './credentials.ts';
import type { ConnectOptions } from './link.ts';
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
    return new Swarm(await connectWith(credentials, options), credentials);
  }
}
