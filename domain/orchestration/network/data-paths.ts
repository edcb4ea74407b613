/** Decides which paths between nodes a node probes, and when one counts as silent. */
import { limits } from '../../common/limits.ts';
import type { NodeDescription } from '../../model/objects.ts';

/** A network path to another node, through the WireGuard tunnel or through the VXLAN port. */
export interface DataPath {
  readonly nodeId: string;
  readonly isEncrypted: boolean;
  /** Where the probes go. */
  readonly address: string;
}

export type SilentPeers = Pick<NodeDescription, 'silentPeers' | 'silentTunnelPeers'>;

/** The consecutive failed probes that make a path silent. They are counted, not timed, so that a daemon pause causes no false alarm. */
const missesMin = 5;

const pathKey = ({ nodeId, isEncrypted, address }: DataPath): string =>
  `${nodeId} ${isEncrypted} ${address}`;

/** Counts the consecutive failed probes of each path, and selects the paths to probe in rotation. */
export class PathHistory {
  /** The probe history of each path, least recently probed first. */
  readonly #paths = new Map<string, { readonly path: DataPath; misses: number }>();

  /** Takes the present paths, forgets all others, and returns those to probe in this round. */
  next(paths: readonly DataPath[]): readonly DataPath[] {
    const present = new Map(paths.map((path) => [pathKey(path), path]));
    // This also removes the known paths from `present`, so the next loop adds only the new ones.
    for (const key of this.#paths.keys()) if (!present.delete(key)) this.#paths.delete(key);
    for (const [key, path] of present) this.#paths.set(key, { path, misses: 0 });
    const due = [...this.#paths].slice(0, limits.pathProbesPerRound);
    // Reinserting an entry moves it to the end of the map, so the other paths get their turn first.
    for (const [key, entry] of due) {
      this.#paths.delete(key);
      this.#paths.set(key, entry);
    }
    return due.map(([, { path }]) => path);
  }

  /** Records the result of one probe. A response resets the path's count of failures. */
  note(path: DataPath, isMissed: boolean): void {
    const entry = this.#paths.get(pathKey(path));
    if (entry !== undefined) entry.misses = isMissed ? entry.misses + 1 : 0;
  }

  get silent(): SilentPeers {
    const idsOf = (isEncrypted: boolean): readonly string[] =>
      [...this.#paths.values()]
        .filter(({ path, misses }) => misses >= missesMin && path.isEncrypted === isEncrypted)
        .map(({ path }) => path.nodeId)
        .sort()
        .slice(0, limits.silentPeersMax);
    const [silentPeers, silentTunnelPeers] = [idsOf(false), idsOf(true)];
    return {
      ...(silentPeers.length > 0 && { silentPeers }),
      ...(silentTunnelPeers.length > 0 && { silentTunnelPeers }),
    };
  }
}
