import type { Daemon } from './daemon.ts';
import { until } from './engine.ts';

export const joinContinues = 'The attempt to join the swarm will continue';

/** Runs `docker swarm join`. On a busy machine it may end before the node has joined; the join continues then. */
export async function joinThrough(
  node: Pick<Daemon, 'docker' | 'mustDocker'>,
  token: string,
  remote: string,
): Promise<void> {
  const { code, stderr } = await node.docker('swarm', 'join', '--token', token, remote);
  if (code === 0) return;
  if (!stderr.includes(joinContinues)) throw new Error(stderr);
  const state = (): Promise<string> =>
    node.mustDocker('info', '--format', '{{.Swarm.LocalNodeState}}');
  await until(async () => (await state()) === 'active', 60_000, 'the node to join');
}
