import { follow } from '../run.ts';
import { heldChainIn } from './held.ts';

export interface ArrivalListener {
  /** Called when this nftables chain has held back a client of a service that is scaled to zero (held.ts). */
  readonly onArrival: (chain: string) => void;
  /** Called at most once, and not after the watch was stopped. */
  readonly onFailure: (error: Error) => void;
}

/** Watches for held clients with `nft monitor trace`, which exits with this process. Returns a function that stops it. */
export function watchArrivals({ onArrival, onFailure }: ArrivalListener): () => void {
  const onLine = (line: string): void => {
    const chain = heldChainIn(line);
    if (chain !== undefined) onArrival(chain);
  };
  const watch = new AbortController();
  follow(['nft', 'monitor', 'trace'], onLine, onFailure, watch.signal);
  return () => watch.abort();
}
