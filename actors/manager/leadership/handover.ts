import type { LogGroup } from '../../../bus/ports.ts';
import { shouldYieldLeadership } from '../../../domain/managers/membership/form.ts';
import { pause } from '../../../lib/clock.ts';
import type { Runtime } from '../../../lib/runtime.ts';
import type { Replica } from '../replica/replica.ts';
import { termMs } from './quorum.ts';

export interface HandoverPorts extends Pick<Runtime, 'clock' | 'report'> {
  readonly nodeId: string;
  readonly managers: () => readonly string[];
  readonly replica: Pick<Replica, 'store'>;
  readonly group?: Pick<LogGroup, 'survey' | 'transferLeadership'>;
  /** Returns when the last heartbeat that a manager has acknowledged was sent, on the clock, or undefined if there is none. */
  readonly acknowledgedAt: (manager: string) => number | undefined;
  /** Stops accepting commands. Resolves when the record in flight has its outcome. */
  readonly finish: () => Promise<void>;
}

/** How long the log's servers, and then the record in flight, may delay the end of a term, ms. */
const limitMs = { logLead: 500, record: 500 } as const;

/**
 * Prepares the end of a leader's term. If the log stream's JetStream leader is on this node, it is moved first, while commands continue.
 * Then this leader stops accepting commands, and finishes its last record. Resolves with the manager that should lead next, or with
 * undefined if none has acknowledged the last heartbeats. Never rejects.
 */
export async function handOver(ports: HandoverPorts): Promise<string | undefined> {
  const { clock, finish, group, managers, nodeId, report } = ports;
  if (managers().every((id) => id === nodeId)) return undefined;
  // Resolves with the work's result, or with undefined if it fails or takes longer than `ms`.
  const within = async <T>(ms: number, work: Promise<T> | undefined): Promise<T | undefined> => {
    const over = new AbortController();
    const late = pause(clock, ms, over.signal).then(() => undefined);
    const failed = (error: unknown): undefined => {
      report('handover_incomplete', { error: String(error) });
    };
    return Promise.race([work?.catch(failed), late]).finally(() => over.abort());
  };
  const logLeader = await within(
    limitMs.logLead,
    group?.survey().then(({ leader }) => leader),
  );
  const [first, second] = candidates(ports, logLeader);
  // If possible, the stream's leader goes to another host than the swarm's next leader.
  if (logLeader === nodeId)
    await within(limitMs.logLead, group?.transferLeadership(second ?? first));
  await within(limitMs.record, finish());
  return first;
}

/** Returns the managers that may lead next, best first: not on the host of the stream's leader, and with the newest acknowledgement. */
function candidates(
  { acknowledgedAt, clock, managers, nodeId, replica }: HandoverPorts,
  logLeader: string | undefined,
): readonly string[] {
  const since = clock.now() - 3 * termMs.heartbeatEvery;
  const lastAckAt = (id: string): number => acknowledgedAt(id) ?? Number.NEGATIVE_INFINITY;
  return managers()
    .filter(
      (id) => id !== nodeId && lastAckAt(id) >= since && !shouldYieldLeadership(replica.store, id),
    )
    .toSorted(
      (a, b) => Number(a === logLeader) - Number(b === logLeader) || lastAckAt(b) - lastAckAt(a),
    );
}
