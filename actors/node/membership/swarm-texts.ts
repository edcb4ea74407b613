import { majorityOf } from '../../../domain/common/majority.ts';
import {
  countsForQuorum,
  isVoter,
  placedManagers,
} from '../../../domain/managers/membership/form.ts';
import type { View } from '../../../domain/store/view.ts';
import { nodeLossNote, swarmLossNote } from '../../../domain/volumes/discovery/consequences.ts';

/** Texts of Docker's daemon about a node's membership. */
export const dockerTexts = {
  notManager:
    'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.',
  worker:
    "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager.",
  joinTimeout:
    'Timeout was reached before node joined. The attempt to join the swarm will continue in the background. Use the "docker info" command to see the current swarm status of your node.',
  preparing:
    'This node is not a swarm manager. Manager is being prepared or has trouble connecting to the cluster.',
  inSwarm:
    'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one.',
  notInSwarm: 'This node is not part of a swarm',
  noContradiction: "this manager's state has not diverged from the state log",
  tooManyChanges:
    'Too many swarm membership operations are pending on this node. Wait for one to finish, and try again.',
  locked:
    'Swarm is encrypted and needs to be unlocked before it can be used. Please use "docker swarm unlock" to unlock it.',
  lockedLeave:
    'Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message.',
  notLocked: 'swarm is not locked',
  malformedKey: 'invalid key string',
  wrongKey: 'swarm could not be unlocked: invalid key provided',
  leavingManager:
    'You are attempting to leave the swarm on a node that is participating as a manager. ',
  leavingHint:
    'The only way to restore a swarm that has lost consensus is to reinitialize it with `--force-new-cluster`. Use `--force` to suppress this message.',
  lastManager:
    'You are attempting to leave the swarm on a node that is participating as a manager. Removing the last manager erases all current state of the swarm. Use `--force` to ignore this message. ',
} as const;

/** Returns the warning about what the cluster would lose if this manager left: Docker's text, then its volumes and backup jobs. */
export function leaveWarning(view: View | undefined, nodeId = ''): string {
  if (view === undefined) return dockerTexts.lastManager;
  const voters = placedManagers(view).filter(isVoter);
  if (voters.length <= 1) return dockerTexts.lastManager + swarmLossNote(view);
  const remaining = voters.filter((node) => node.id !== nodeId && countsForQuorum(node)).length;
  const losesQuorum = remaining < majorityOf(voters.length);
  const consequence = losesQuorum
    ? `Removing this node leaves ${remaining} managers out of ${voters.length}. Without a Raft quorum your swarm will be inaccessible. `
    : 'Doing so may lose the consensus of your cluster. ';
  const warning = `${dockerTexts.leavingManager}${consequence}${dockerTexts.leavingHint}`;
  const lossNote = nodeLossNote(view, nodeId);
  return lossNote === '' ? warning : `${warning} ${lossNote}`;
}
