import type { AdmissionResult, Bus, BusMessage, Unsubscribe } from '../../bus/ports.ts';
import { loadFrom, type NodeLoad } from '../../bus/protocol.ts';
import { subjects } from '../../bus/subjects.ts';
import type { Clock } from '../../lib/clock.ts';

export interface LoadPorts {
  readonly bus: Pick<Bus, 'subscribe'>;
  readonly clock: Pick<Clock, 'now'>;
}

const bytesMax = 1_024;
/** Nodes report every 10 s; more frequent messages are dropped unread. */
const everyMsMin = 1_000;

/** Subscribes to the nodes' periodic load or usage reports, with a rate limit for each node. */
export function watchReports(
  { bus, clock }: LoadPorts,
  verb: 'load' | 'usage',
  messageBytesMax: number,
  handler: (message: BusMessage) => void,
): Unsubscribe {
  const receivedAt = new Map<string, number>();
  const admits = (subject: string): AdmissionResult => {
    const nodeId = subjects.agentOf(subject);
    const now = clock.now();
    if (now - (receivedAt.get(nodeId) ?? Number.NEGATIVE_INFINITY) < everyMsMin) return 'drop';
    receivedAt.set(nodeId, now);
    return 'accept';
  };
  return bus.subscribe(subjects.agents(verb), handler, { bytesMax: messageBytesMax, admits });
}

/** Receives the nodes' reports of their load. */
export const watchLoads = (
  ports: LoadPorts,
  listener: (nodeId: string, load: NodeLoad) => void,
): Unsubscribe =>
  watchReports(ports, 'load', bytesMax, ({ subject, body }) => {
    const load = loadFrom(body);
    if (load !== undefined) listener(subjects.agentOf(subject), load);
  });
