import type { Call, ResponseOf } from '../domain/interface/operations/mod.ts';
import { systemClock } from '../lib/clock.ts';
import { poll } from './requester.ts';
import type { CallOptions } from './types.ts';

/** One node's progress in receiving an image. */
export type NodePush = ResponseOf<'image.push'>[number];

export interface PushOptions extends CallOptions {
  /** IDs or hostnames. Default: all nodes that are ready. */
  readonly nodes?: readonly string[] | undefined;
  /** Called every second for each node that has not finished. */
  readonly onProgress?: (push: NodePush) => void;
}

const pollIntervalMs = 1_000;
/** How long a push waits for a node or a manager that restarts, ms. */
const outageMs = 60_000;

/**
 * Repeats `image.push` until each node has the image or has failed, and resolves with their last states. A push that has begun survives
 * an outage of up to `outageMs`, in which the managers or some of the nodes do not respond.
 * @param isOutage reports whether an error is temporary, so that the request may be repeated
 */
export async function followPush(
  call: Call<'image.push'>,
  image: string,
  { nodes, onProgress, signal }: PushOptions,
  isOutage: (error: unknown) => boolean,
): Promise<readonly NodePush[]> {
  const finishedByNode = new Map<string, NodePush>();
  // A pin names the exact build that is being pushed. Sending it back keeps the push on that build, even if the tag is rebuilt.
  const pins = new Map<string, NonNullable<NodePush['Pin']>>();
  let pendingNodes = nodes;
  /** When the managers and all pending nodes last responded. */
  let healthyAt = systemClock.now();
  const push = async () => {
    const mayRetry = systemClock.now() - healthyAt < outageMs;
    const states = await call('image.push', {
      image,
      nodes: pendingNodes,
      pins: [...pins.values()],
    }).catch((error: unknown) => {
      const hasBegun = pins.size > 0;
      const shouldRetry = hasBegun && mayRetry && isOutage(error);
      if (!shouldRetry) throw error;
    });
    return { states, mayRetry };
  };
  for await (const { states, mayRetry } of poll(push, pollIntervalMs, signal)) {
    if (states === undefined) continue;
    if (!states.some(({ Temporary }) => Temporary)) healthyAt = systemClock.now();
    for (const state of states) {
      onProgress?.(state);
      if (state.Pin !== undefined) pins.set(state.Pin.key, state.Pin);
      // `Temporary` marks a failure because a node did not respond. That node is retried while the outage is short.
      const isRetried = state.Temporary && mayRetry;
      if (state.State !== 'fetching' && !isRetried) finishedByNode.set(state.NodeID, state);
    }
    pendingNodes = states.map(({ NodeID }) => NodeID).filter((id) => !finishedByNode.has(id));
    if (pendingNodes.length === 0) break;
  }
  return [...finishedByNode.values()];
}
