import type { Node } from './objects.ts';

/** The tasks of the node are lost. */
export const isGivenUp = ({ status, heldUntil }: Node): boolean =>
  status.state === 'down' && heldUntil === undefined;

/** The node responds, or only its engine or daemon has stopped, and the grace period for containers is not over. */
export const mayRunOn = ({ status, engineAwaySince, stoppedAt, heldUntil }: Node): boolean =>
  status.state !== 'down' ||
  ((engineAwaySince ?? stoppedAt) !== undefined && heldUntil !== undefined);

/** The node keeps its tasks and gets no new ones. */
export const isSuspended = ({ spec, heldUntil, restUntil }: Node): boolean =>
  spec.Availability === 'pause' || heldUntil !== undefined || restUntil !== undefined;

/** Only the daemon has stopped, and its grace period lasts. */
export const isInStopGrace = (node: Node): boolean =>
  node.stoppedAt !== undefined && node.engineAwaySince === undefined && !isGivenUp(node);

/** The host or the containers of a stopped daemon do not answer. */
export const isUnanswering = ({ unansweredAt = -Infinity, stoppedAt = Infinity }: Node): boolean =>
  unansweredAt >= stoppedAt;

/** Whether clients may be sent to the node's tasks. */
export const takesClients = (node: Node | undefined): boolean =>
  node !== undefined &&
  (node.status.state !== 'down' || (isInStopGrace(node) && !isUnanswering(node)));

export const isDown = (node: Node | undefined): boolean =>
  node === undefined || node.status.state === 'down';
