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
 * Repeats `image.push` until each node has the image or has failed, and resolves with their last states.
 * @param isOutage reports whether an error is temporary, so that the request may be repeated
 */
export async function followPush(
  call: Call<'image.push'>,
  image: string,
  { nodes, onProgress, signal }: PushOptions,
  isOutage: (error: unknown) => boolean,
): Promise<readonly NodePush[]> {
  const ended = new Map<string, NodePush>();
  // A pin names the exact build that is being pushed. Sending it back keeps the push on that build, even if the tag is rebuilt.
  const pins = new Map<string, NonNullable<NodePush['Pin']>>();
  let pendingNodes = nodes;
  let healthyAt = systemClock.now();
  const push = async () => {
    const mayRetry = systemClock.now() - healthyAt < outageMs;
    const states = await call('image.push', {
      image,
      nodes: pendingNodes,
      pins: [...pins.values()],
    }).catch((error: unknown) => {
      // Only a push that has begun waits through an outage, and only for `outageMs`.
      if (pins.size === 0 || !mayRetry || !isOutage(error)) throw error;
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
      if (state.State !== 'fetching' && !(state.Temporary && mayRetry))
        ended.set(state.NodeID, state);
    }
    pendingNodes = states.map(({ NodeID }) => NodeID).filter((id) => !ended.has(id));
    if (pendingNodes.length === 0) break;
  }
  return [...ended.values()];
}
