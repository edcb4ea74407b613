import * as v from 'valibot';
import { limits } from '../domain/common/limits.ts';
import { trafficModes } from '../domain/model/tunnel.ts';
import { count, cutLine, cutList, name, reader, shortText } from './wire.ts';
import { refusalBody } from './wire-fault.ts';

/* Schemas of the requests by which managers probe a node: HTTP checks, occupied host ports, the overlay tunnel, and task usage. */

/** A manager's request that a node fetch a URL from the network of one of its tasks. */
const probeRequest = v.object({
  taskId: name(limits.descriptionNameMax),
  url: shortText(limits.probeUrlLengthMax),
  /** If set, the node sends the request as the proxy would for this route, and the reply has `isSilent` instead of a status. */
  route: v.exactOptional(
    v.object({
      scheme: v.picklist(['http', 'https', 'h2c']),
      host: v.pipe(v.string(), v.regex(/^[\w*.-]{0,253}$/)),
      /** Sends an invalid request, which the task's HTTP server refuses even while its application does not respond. */
      isMalformed: v.boolean(),
    }),
  ),
});
export type ProbeRequest = Readonly<v.InferOutput<typeof probeRequest>>;
export const probeRequestFrom = reader(probeRequest);

const flag = v.exactOptional(v.boolean());
/** `status` is the HTTP status. `isSilent` means that no response came, and `isClosed` that the task closed the connection without one. */
const probeReply = v.union([
  v.object({ ok: v.literal(true), status: count, isSilent: flag, isClosed: flag }),
  refusalBody,
]);
export const probeReplyFrom = reader(probeReply);

export const portKeyText = v.pipe(v.string(), v.regex(/^(?:tcp|udp|sctp)\/\d{1,5}$/));

/** The leader's query for which of these ports are in use by programs on the host. */
const portsRequest = v.object({
  ports: v.pipe(v.array(v.object({ key: portKeyText, bind: v.string() })), v.readonly()),
});
export type PortsRequest = Readonly<v.InferOutput<typeof portsRequest>>;
export const portsRequestFrom = reader(portsRequest);

const heldPort = v.object({ key: portKeyText, program: cutLine(limits.programNameMax) });
export const portsReplyFrom = reader(
  v.object({ held: cutList(heldPort, limits.descriptionListMax) }),
);

const nodeIds = cutList(name(limits.descriptionNameMax), limits.meshNodesMax);

/** A manager's request that a node report how it sends overlay traffic, or open its tunnel and probe these nodes. */
const tunnelRequest = v.variant('tunnel', [
  v.object({ tunnel: v.literal('mode') }),
  v.object({ tunnel: v.literal('probe'), peers: nodeIds }),
]);
export type TunnelRequest = Readonly<v.InferOutput<typeof tunnelRequest>>;
export const tunnelRequestFrom = reader(tunnelRequest);

export const modeReplyFrom = reader(v.object({ mode: v.picklist(trafficModes) }));
export const tunnelReportFrom = reader(
  v.object({
    error: v.exactOptional(cutLine(limits.statusTextLengthMax)),
    unreachable: nodeIds,
    isOutputBlocked: flag,
  }),
);

/** A manager's request for the CPU and memory usage of a node's tasks. */
const usageRequest = v.object({ measure: v.literal('usage') });
export type UsageRequest = Readonly<v.InferOutput<typeof usageRequest>>;
export const usageRequestFrom = reader(usageRequest);

/** More than any machine has. The bound keeps sums finite. */
const coresMax = 100_000;
const taskUsage = v.object({
  id: name(limits.descriptionNameMax),
  cpu: v.pipe(v.number(), v.minValue(0), v.maxValue(coresMax)),
  memory: count,
});
export const usageReplyFrom = reader(
  v.object({ tasks: cutList(taskUsage, limits.taskUsagesPerResponseMax) }),
);

/** Parses a manager's reply to `present`, which checks whether it is running. `writeError` is set if it reports a failed disk write. */
export const presenceFrom = reader(
  v.object({ writeError: v.exactOptional(cutLine(limits.statusTextLengthMax)) }),
);
