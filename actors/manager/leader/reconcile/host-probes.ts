/** Probes of the hosts and containers of nodes that cannot report for themselves. */
import type { Bus } from '../../../../bus/ports.ts';
import { probeReplyFrom } from '../../../../bus/probe-bodies.ts';
import { subjects } from '../../../../bus/subjects.ts';
import {
  failedProbeResult,
  type TaskProbe,
} from '../../../../domain/orchestration/sessions/stopped-node.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { Node } from '../../../../domain/model/objects.ts';
import type { ProbeHost } from '../../ports.ts';
import { isSilent } from '../../../../domain/model/node-state.ts';
import type { Applied } from '../../../../domain/store/changes.ts';

export interface HostProbePorts {
  readonly bus: Pick<Bus, 'request'>;
  readonly probeHost: ProbeHost;
}

export const probeEveryMs = 2_000;
const hostTries = 3;
/** Timeout of a probe request, ms. The node's own timeout for the probe is shorter. */
const requestTimeoutMs = limits.probeMs + 2_000;

/** Resolves with whether the probe's target responds, or with undefined if the probe itself fails. */
export async function taskResponds(
  { bus }: HostProbePorts,
  { from, url }: TaskProbe,
): Promise<boolean | undefined> {
  const reply = await bus
    .request(subjects.node(from.nodeId, 'probe'), { taskId: from.id, url }, requestTimeoutMs)
    .then(probeReplyFrom, () => undefined);
  if (reply === undefined) return undefined;
  const result = reply.ok ? 'responded' : failedProbeResult(reply.error);
  return result === 'unknown' ? undefined : result === 'responded';
}

/** Resolves with whether the node's host accepts or refuses a connection from the leader. */
export async function isHostReachable(
  { probeHost }: HostProbePorts,
  { status }: Node,
): Promise<boolean> {
  for (let tries = 0; tries < hostTries; tries++)
    if ((await probeHost(status.addr)) !== 'nothing') return true;
  return false;
}

/** Reports whether a node has fallen silent or has returned, which starts or ends its probes. */
export const changesSilence = (applied: readonly Applied[]): boolean =>
  applied.some(
    ({ kind, before, after }) => kind === 'node' && isSilent(before) !== isSilent(after),
  );
