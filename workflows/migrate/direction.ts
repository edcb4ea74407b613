import { Client } from '../../client/client.ts';
import { type DaemonHost, defaultHost } from '../../client/host.ts';
import { dockerSocket, isDockerSocket, movedSocket } from '../../domain/spec/docker-socket.ts';
import { runsNatswarm } from './read.ts';
import { isTakenSocket } from './socket.ts';

/**
 * The direction of a node's switch. `forward`: to natswarm. `back`: to Docker's swarm. `left`: the node has already left Docker's swarm,
 * and the old address leads to natswarm.
 */
export type Direction = 'forward' | 'left' | 'back';

/** The flags of a switch back to Docker's swarm. */
export const reverseFlags = ` --from ${defaultHost} --host unix://${dockerSocket}`;

/** Detects the direction. After a switch, Docker's socket or `DOCKER_HOST` may lead to the new swarm, which a rerun must not leave. */
export async function directionOf(old: DaemonHost, target: DaemonHost): Promise<Direction> {
  // This is checked without a request, because nothing may be listening after an interruption.
  if (isTakenSocket(old) && !target.url.endsWith(movedSocket)) return 'left';
  if (!(await runsNatswarm(new Client(old).sendRequest))) return 'forward';
  // From here on, the old address leads to natswarm. If the target is Docker Engine, or will be once it has its socket again, this is
  // a switch back.
  if (isTakenSocket(target) || !(await runsNatswarm(new Client(target).sendRequest))) return 'back';
  // Both addresses lead to natswarm. The node has already switched, unless `--from` explicitly names a socket other than Docker's.
  if (isDockerSocket(old.url) || old.from !== '--from') return 'left';
  if (isDockerSocket(target.url))
    throw new Error(`natswarm serves ${target.url}; specify Docker Engine’s socket with --host`);
  // The node moves from one natswarm cluster to another.
  return 'forward';
}
