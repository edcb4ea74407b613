// Checks and configures the new swarm's encryption. Docker's gossip occupies the tunnel's port, so the paths between nodes can be probed
// only after a node has left the old swarm.
import { type SendRequest, callsOver } from '../../client/client.ts';
import { progress } from '../../client/progress.ts';
import { userMessage } from '../../client/user-message.ts';
import { waitFor, WaitTimeout } from '../../client/wait.ts';
import { problemLines } from '../../domain/orchestration/network/tunnel-checks.ts';
import { Tunnel } from '../../netplane/links/wireguard.ts';
import { run } from '../../netplane/run.ts';
import { membersAt } from '../node/join.ts';
import { isSwarmEncrypted, optOutObstacle } from '../node/tunnel.ts';

/** How long a failed check is repeated, because a node that has just joined may still be starting its tunnel. */
const settleS = 15;

/** Rejects if this machine cannot create a WireGuard device. The trial device uses a random port. */
export async function requireWireguard(name: string, isFirst: boolean): Promise<void> {
  const obstacle = await new Tunnel({ device: 'none', port: 0, linkMtu: 0, run }).obstacle();
  if (obstacle === undefined) return;
  const turnOff = isFirst ? '' : 'run "natswarm swarm encrypt --off" on the first node, and ';
  throw new Error(
    [
      `${name} stays in the old swarm, because it cannot create a WireGuard device for the new swarm's encryption: ${obstacle}`,
      '  → Install wireguard-tools, and wireguard-go if the kernel has no WireGuard. Then repeat this command as root.',
      `  → To migrate without encryption, ${turnOff}repeat this command with --no-encrypt.`,
    ].join('\n'),
  );
}

/** Applies `--no-encrypt` to the swarm that this node has created. */
export async function optOut(sendRequest: SendRequest): Promise<void> {
  const obstacle = optOutObstacle(await membersAt(sendRequest));
  if (obstacle !== undefined && (await isSwarmEncrypted(sendRequest))) throw new Error(obstacle);
  await callsOver(sendRequest)('encryption.set', { off: true });
  progress('The new swarm does not encrypt overlay traffic.');
}

/** Probes the tunnels between the ready nodes of an encrypted swarm, and prints their problems. Resolves with whether there are none. */
export async function checkTunnels(sendRequest: SendRequest): Promise<boolean> {
  let lines: readonly string[] = [];
  const checkOpen = async (): Promise<true | undefined> => {
    lines = await tunnelProblems(sendRequest).catch((error: unknown) => [
      `  ${userMessage(error)}`,
    ]);
    return lines.length === 0 || undefined;
  };
  await waitFor('the check of the encrypted tunnels', checkOpen, settleS).catch(
    (error: unknown) => {
      if (!(error instanceof WaitTimeout)) throw error;
    },
  );
  if (lines.length === 0) return true;
  const heading = 'The encrypted tunnels failed their check. Fix this before you continue:';
  const alternative = '  → Or run "natswarm swarm encrypt --off" to continue without encryption.';
  progress([heading, ...lines, alternative].join('\n'));
  return false;
}

async function tunnelProblems(sendRequest: SendRequest): Promise<readonly string[]> {
  const nodes = await membersAt(sendRequest);
  const ready = new Set(nodes.filter(({ Status }) => Status.State === 'ready').map(({ ID }) => ID));
  if (ready.size < 2 || !(await isSwarmEncrypted(sendRequest))) return [];
  const { Problems } = await callsOver(sendRequest)('encryption.check', {});
  return problemLines(Problems.filter(({ NodeIDs }) => NodeIDs.every((id) => ready.has(id))));
}
