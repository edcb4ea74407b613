import { errorText } from '../../domain/common/errors.ts';
import type { SendRequest } from '../../client/client.ts';
import { HttpError } from '../../lib/http-error.ts';
import { destinationLabel, isReachable, type Member } from './members.ts';
import { swarmAt } from './record.ts';
import type { Server } from './server.ts';
import { untilReady } from './wait.ts';

export interface JoinOptions {
  readonly manager?: boolean;
  readonly advertiseAddr?: string;
  readonly availability?: 'pause';
}

export const ListenAddr = '0.0.0.0:2377';
const updateTriesMax = 10;

export const membersAt = (manager: SendRequest): Promise<readonly Member[]> =>
  manager('GET', '/nodes');

export async function join(
  server: Server,
  manager: SendRequest,
  options: JoinOptions,
): Promise<void> {
  const role = options.manager === true ? 'Manager' : 'Worker';
  const { JoinTokens } = await swarmAt(manager);
  const RemoteAddrs = (await membersAt(manager))
    .filter(isReachable)
    .map(({ ManagerStatus }) => ManagerStatus?.Addr);
  server.report(`joining the swarm at ${RemoteAddrs.join(', ')}`);
  const request = {
    ListenAddr,
    AdvertiseAddr: options.advertiseAddr,
    RemoteAddrs,
    Availability: options.availability,
  };
  await server
    .sendRequest('POST', '/swarm/join', { ...request, JoinToken: JoinTokens[role] })
    .catch((error: unknown) => {
      // a refusal is no network problem, and names its own remedy
      if (error instanceof HttpError && error.status === 400) throw error;
      throw new Error(
        `${errorText(error)}\nNodes must reach each other on TCP ports 2377 and 7946-7948, and UDP ports 4789 and 7946.`,
      );
    });
}

/** Waits for the node, and labels it with its SSH destination. An existing label stays, because a server could claim another node's ID. */
export const register = (server: Server, manager: SendRequest): Promise<Member> =>
  changeSpec(server, manager, ({ Labels }) => ({
    Labels: { [destinationLabel]: server.name, ...Labels },
  }));

/** Waits for the server's node, and changes fields of its spec. Resolves with the node as it was before. */
export async function changeSpec(
  server: Server,
  manager: SendRequest,
  change: (spec: Member['Spec']) => Partial<Member['Spec']>,
): Promise<Member> {
  for (let tries = 1; ; tries++) {
    const node = await untilReady(server, manager);
    const { ID, Spec, Version } = node;
    try {
      await manager('POST', `/nodes/${ID}/update?version=${Version.Index}`, {
        ...Spec,
        ...change(Spec),
      });
      return node;
    } catch (error) {
      if (tries === updateTriesMax) throw error;
    }
  }
}
