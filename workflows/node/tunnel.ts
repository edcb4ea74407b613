import { type SendRequest, callsOver } from '../../client/client.ts';
import { withProgress } from '../../client/progress.ts';
import { problemLines, uncheckedLabel } from '../../domain/orchestration/network/tunnel-checks.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { changeSpec, join, type JoinOptions, membersAt } from './join.ts';
import { type Member, nameOfMember } from './members.ts';
import { swarmAt } from './record.ts';
import type { Server } from './server.ts';

/** Reports whether `node add` has paused the node until its WireGuard tunnel is checked. The label tells that from a user's pause. */
const isUnchecked = ({ Spec }: Member): boolean => Spec.Labels?.[uncheckedLabel] !== undefined;

export const isSwarmEncrypted = async (manager: SendRequest): Promise<boolean> =>
  (await swarmAt(manager)).TrafficEncrypted === true;

/**
 * Returns why `--no-encrypt` may not turn encryption off in a swarm of these nodes, or undefined if it may. The option is for new swarms:
 * a repeated setup script must not expose one that is in use. Nodes that are paused for their tunnel check carry no traffic yet.
 */
export const optOutObstacle = (nodes: readonly Member[]): string | undefined =>
  nodes.filter((node) => !isUnchecked(node)).length > 1
    ? '--no-encrypt applies to a new swarm, but this one already encrypts the traffic between its nodes. To turn that off, run "natswarm swarm encrypt --off" first.'
    : undefined;

/** Joins a server to an encrypted swarm. It gets no tasks until `admit` has checked its tunnel. */
export async function joinUnchecked(
  server: Server,
  manager: SendRequest,
  options: JoinOptions,
): Promise<void> {
  await join(server, manager, { ...options, availability: 'pause' });
  await changeSpec(server, manager, ({ Labels }) => ({
    Labels: { ...Labels, [uncheckedLabel]: 'true' },
  }));
}

/** Lets a node that has joined unchecked receive tasks. Rejects if its tunnel does not reach all ready nodes. */
export async function admit(server: Server, node: Member, manager: SendRequest): Promise<void> {
  if (!isUnchecked(node)) {
    const resume = `docker node update --availability active ${shellWord(nameOfMember(node))}`;
    if (node.Spec.Availability === 'pause') server.report(`it is paused; "${resume}" resumes it`);
    return;
  }
  if (await isSwarmEncrypted(manager)) await checkTunnel(server, node, manager);
  await changeSpec(server, manager, ({ Labels, Availability }) => {
    const { [uncheckedLabel]: _, ...others } = Labels ?? {};
    return { Labels: others, ...(Availability === 'pause' && { Availability: 'active' }) };
  });
}

async function checkTunnel(server: Server, { ID }: Member, manager: SendRequest): Promise<void> {
  const { Problems } = await withProgress(
    `checking the tunnel of ${server.name}`,
    callsOver(manager)('encryption.check', { node: ID }),
  );
  // another server whose check has failed must not keep this one out
  const waiting = (await membersAt(manager)).filter((one) => isUnchecked(one) && one.ID !== ID);
  const problems = Problems.filter(
    ({ NodeIDs }) => !waiting.some((one) => NodeIDs.includes(one.ID)),
  );
  const heading = 'it stays paused and gets no tasks, because it cannot encrypt its traffic:';
  if (problems.length > 0) throw new Error([heading, ...problemLines(problems)].join('\n'));
  server.report('its overlay traffic is encrypted');
}
