import { createInterface } from 'node:readline';
import { failureOf, startProcess } from '../../lib/process.ts';
import { heldChainIn } from './held.ts';

export interface ArrivalListener {
  /** A client waits in this chain (held.ts). */
  readonly onArrival: (chain: string) => void;
  /** Called at most once, and not after the watch was stopped. */
  readonly onFailure: (error: Error) => void;
}

/** Follows the kernel's traces of packets, by a program that ends with this process. Returns the function that stops it. */
export function watchArrivals({ onArrival, onFailure }: ArrivalListener): () => void {
  const child = startProcess(['nft', 'monitor', 'trace'], { isBound: true });
  createInterface(child.stdout).on('line', (line) => {
    const chain = heldChainIn(line);
    if (chain !== undefined) onArrival(chain);
  });
  const fail = (why: string): void => {
    if (!child.killed) onFailure(new Error(`nft monitor trace ended: ${why}`));
  };
  child.ended.then(failureOf, ({ message }: Error) => message).then(fail, fail);
  return () => child.kill('SIGKILL');
}
