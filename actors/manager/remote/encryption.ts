import type { Bus } from '../../../bus/ports.ts';
import { modeReplyFrom, tunnelReportFrom, type TunnelRequest } from '../../../bus/probe-bodies.ts';
import { subjects } from '../../../bus/subjects.ts';
import { limits } from '../../../domain/common/limits.ts';
import type { TrafficMode, TunnelReport } from '../../../domain/model/tunnel.ts';

type Requests = Pick<Bus, 'request'>;

const responseMs = 3_000;

const send = (bus: Requests, nodeId: string, request: TunnelRequest, timeoutMs: number) =>
  bus.request(subjects.node(nodeId, 'probe'), request, timeoutMs).catch(() => undefined);

/** Resolves with how a node sends overlay traffic now, or with undefined if it gives no valid response. */
export const trafficModeOn = async (
  bus: Requests,
  nodeId: string,
): Promise<TrafficMode | undefined> =>
  modeReplyFrom(await send(bus, nodeId, { tunnel: 'mode' }, responseMs))?.mode;

/** Has a node probe its tunnel to these peers. Resolves with undefined if it gives no valid response. */
export const probeTunnelOn = async (
  bus: Requests,
  nodeId: string,
  peers: readonly string[],
): Promise<TunnelReport | undefined> =>
  tunnelReportFrom(
    await send(bus, nodeId, { tunnel: 'probe', peers }, limits.tunnelProbeMs + responseMs),
  );
