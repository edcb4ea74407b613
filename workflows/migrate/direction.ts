import { Client } from '../../client/client.ts';
import { type DaemonHost, defaultHost } from '../../client/host.ts';
import { dockerSocket, isDockerSocket, movedSocket } from '../../domain/spec/docker-socket.ts';
import { runsNatswarm } from './read.ts';
import { isTakenSocket } from './socket.ts';

/** `left`: the node has left Docker's swarm, and the old address now leads to natswarm. `back`: to Docker's swarm. */
export type Direction = 'forward' | 'left' | 'back';

/** The flags of a switch back to Docker's swarm. */
export const reverseFlags = ` --from ${defaultHost} --host unix://${dockerSocket}`;

/** After a switch, Docker's socket or `DOCKER_HOST` may lead to the new swarm, which a rerun must not leave. */
export async function directionOf(old: DaemonHost, target: DaemonHost): Promise<Direction> {
  // not by a request, because nothing may listen after an interruption
  if (isTakenSocket(old) && !target.url.endsWith(movedSocket)) return 'left';
  if (!(await runsNatswarm(new Client(old).ask))) return 'forward';
  if (isTakenSocket(target) || !(await runsNatswarm(new Client(target).ask))) return 'back';
  if (isDockerSocket(old.url) || old.from !== '--from') return 'left';
  if (isDockerSocket(target.url))
    throw new Error(`natswarm serves ${target.url}; specify Docker Engine’s socket with --host`);
  // from one swarm of natswarm to another
  return 'forward';
}
