import { follow } from '../run.ts';
import { heldChainIn } from './held.ts';

export interface ArrivalListener {
  /** A client waits in this chain (held.ts). */
  readonly onArrival: (chain: string) => void;
  /** Called at most once, and not after the watch was stopped. */
  readonly onFailure: (error: Error) => void;
}

/** Follows the kernel's traces of packets, by a program that ends with this process. Returns the function that stops it. */
export function watchArrivals({ onArrival, onFailure }: ArrivalListener): () => void {
  const onLine = (line: string): void => {
    const chain = heldChainIn(line);
    if (chain !== undefined) onArrival(chain);
  };
  const watch = new AbortController();
  follow(['nft', 'monitor', 'trace'], onLine, onFailure, watch.signal);
  return () => watch.abort();
}
