import type { TreeOfNode } from '../../api/routes/tree.ts';
import type { Finding } from '../../domain/model/finding.ts';
import type { PeerChecks } from './peers.ts';

/** Clock skew thresholds, ms. Certificates are backdated, so a few seconds do not matter. */
const skewMs = { warning: 5_000, bad: 60_000 } as const;

/** Rates how far another node's clock is ahead of this one's. `aheadMs` is undefined if it could not be measured. */
export function clockFinding(name: string, aheadMs: number | undefined): Finding {
  const check = { id: 'clock', of: `clock of ${name}` };
  if (aheadMs === undefined) return { ...check, verdict: 'unknown', said: 'could not be checked' };
  const apartMs = Math.abs(aheadMs);
  const said = `${Math.round(apartMs / 1_000)} s ${aheadMs < 0 ? 'behind' : 'ahead of'} this node`;
  if (apartMs < skewMs.warning) return { ...check, verdict: 'ok', said };
  const todo = 'synchronize both clocks with NTP: certificates and schedules depend on them';
  return { ...check, verdict: apartMs < skewMs.bad ? 'warning' : 'bad', said, todo };
}

/** Compares the other nodes' clocks with that of the node `self`. `trees` is the data of `natswarm tree`, which has clock offsets. */
export function skewChecks(trees: readonly TreeOfNode[], self: string): readonly PeerChecks[] {
  const ownOffsetMs = trees.find(({ NodeID }) => NodeID === self)?.ClockOffsetMs ?? 0;
  return trees
    .filter(({ NodeID }) => NodeID !== self && NodeID !== '')
    .map(({ NodeID, Hostname, ClockOffsetMs: offset, Error: error }) => ({
      node: NodeID,
      name: Hostname,
      isSilent: error !== undefined,
      findings: [clockFinding(Hostname, offset === undefined ? undefined : offset - ownOffsetMs)],
    }));
}
