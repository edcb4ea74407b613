import { daemonFault } from '../../common/errors.ts';
import type { Node } from '../../model/objects.ts';
import { isRecoveryOn, isRestoring, recoveryId } from '../../model/recovery.ts';
import type { TunnelProblem } from '../../model/tunnel.ts';
import { encryptsTraffic, needsNoTunnel } from '../../orchestration/network/encryption.ts';
import { problemLines, unfitNodes } from '../../orchestration/network/tunnel-checks.ts';
import { operations } from '../operations/mod.ts';
import { patchOf } from '../../store/changes.ts';
import { hostOfNode, isDrill } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { type Command, command } from './command.ts';
import { existing } from './faults.ts';

export function refuseTunnelProblems(problems: readonly TunnelProblem[]): void {
  if (problems.length === 0) return;
  const lines = ['traffic cannot be encrypted, so nothing was changed:', ...problemLines(problems)];
  throw daemonFault('FailedPrecondition', lines.join('\n'));
}

/**
 * Refuses a second node if the swarm encrypts its traffic and the first node has no WireGuard.
 * A swarm that is being restored from a backup, or is a trial restore (a drill), is not refused, because its data matters more.
 */
export function requireTunnel(view: View): void {
  // `needsNoTunnel` is true for an encrypted swarm of one node, which has worked without WireGuard so far.
  if (!needsNoTunnel(view) || isRestoring(view) || isDrill(view)) return;
  const [{ id, description }] = [...view.list('node')] as [Node];
  // Only a description from the agent itself has an address, and reports whether the node has WireGuard.
  if (description?.addr === undefined || description.wireguardKey !== undefined) return;
  throw daemonFault(
    'FailedPrecondition',
    `this swarm encrypts its traffic, but its manager ${hostOfNode(view, id)} has no WireGuard. Install wireguard-tools there, and wireguard-go if the kernel has no WireGuard, or run "natswarm swarm encrypt --off" there. Then join again`,
  );
}

/**
 * Turns traffic encryption on or off.
 * The operation's handler has probed the tunnels, but a node may have failed or joined since, so the state is checked again.
 */
export const encryptionSet: Command = command(
  'encryption.set',
  operations['encryption.set'].request,
  (view, { now }, { off = false }) => {
    const { id, encryptsTraffic: storedSetting } = existing('cluster', 'default', view.cluster());
    // The stored setting may be absent. Turning encryption off then stores `false`, although nothing changes for the traffic.
    const result = { changed: encryptsTraffic(view) === off };
    if (storedSetting === !off) return { changes: [], result };
    if (!off) refuseTunnelProblems(unfitNodes(view));
    return {
      changes: [
        patchOf('cluster', id, { encryptsTraffic: !off }),
        // the state is backed up at once, or a restore would undo the setting
        ...(isRecoveryOn(view) ? [patchOf('recovery', recoveryId, { nextRunAt: now })] : []),
      ],
      result,
    };
  },
);
