/** A stand-in is the local bridge network that implements a swarm network on one node. */

/** The label that marks a stand-in. Its value is the swarm network's ID. */
export const standInLabel = 'natswarm.network';
/** Additional label for networks of local drivers. */
export const localLabel = 'natswarm.network.local';
/** The label of a standalone container on a stand-in. Its value is the attachment's ID (`domain/orchestration/sessions/attachment.ts`). */
export const attachmentLabel = 'natswarm.network.attachment';

/** Returns the ID of the stand-in for one subnet. Each subnet needs its own engine network; the first one uses the swarm network's ID. */
export const standInId = (networkId: string, subnet: number): string =>
  subnet === 0 ? networkId : `${subnet}_${networkId}`;
/** Returns the swarm network's ID, given the ID of any of its stand-ins. */
export const networkOfStandIn = (id: string): string => id.slice(id.indexOf('_') + 1);
