import { waitFor } from '../../client/wait.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { SendRequest } from '../../client/client.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { isHealthy, type Member } from './members.ts';
import type { Server } from './server.ts';

const limitS = 120;

/** Waits until both the server and the swarm's managers report the node as ready. */
export function untilReady(
  server: Server,
  manager: SendRequest,
  isExpected: (node: Member) => boolean = () => true,
): Promise<Member> {
  let lastStatus = '';
  const check = async (): Promise<Member | undefined> => {
    try {
      const { NodeID, LocalNodeState, Error: problem } = await server.swarm();
      lastStatus = problem || `swarm: ${LocalNodeState}`;
      if (LocalNodeState !== 'active') return undefined;
      const path = `/nodes/${encodeURIComponent(NodeID)}`;
      const node = await manager<Member>('GET', path);
      // a manager serves reads only after it has caught up with the leader
      if (node.Spec.Role === 'manager') await server.sendRequest('GET', path);
      return isHealthy(node) && isExpected(node) ? node : undefined;
    } catch (error) {
      lastStatus = errorText(error);
      return undefined;
    }
  };
  return waitFor(`${server.name} to become ready`, check, limitS).catch(() => {
    throw new Error(
      `the node is not ready after ${limitS} s (${lastStatus}); run "natswarm doctor --host ssh://${shellWord(server.name)}"`,
    );
  });
}
