import type { LogGroup } from '../../../bus/ports.ts';
import { leavesLead } from '../../../domain/members/form.ts';
import { pause } from '../../../lib/clock.ts';
import type { Runtime } from '../../../lib/runtime.ts';
import type { Replica } from '../replica/replica.ts';
import { termMs } from './quorum.ts';

export interface HandoverPorts extends Pick<Runtime, 'clock' | 'report'> {
  readonly nodeId: string;
  readonly managers: () => readonly string[];
  readonly replica: Pick<Replica, 'store'>;
  readonly group?: Pick<LogGroup, 'survey' | 'handLead'>;
  /** When the last heartbeat was sent that a manager has acknowledged, on the clock; undefined for none. */
  readonly acknowledgedAt: (manager: string) => number | undefined;
  /** Takes no more commands. Resolves when the record in flight has its outcome. */
  readonly finish: () => Promise<void>;
}

/** How long the log's servers, and then the record in flight, may delay the end of a term, ms. */
const limitMs = { logLead: 500, record: 500 } as const;

/**
 * Prepares the end of a leader's term. The log's servers get another leader first, if it is on this node, while commands go on. Then this
 * leader takes no more commands, and ends its last record. Resolves with the manager that should lead next, undefined without one that
 * has acknowledged the last heartbeats. Never rejects.
 */
export async function handOver(ports: HandoverPorts): Promise<string | undefined> {
  const { clock, finish, group, managers, nodeId, report } = ports;
  if (managers().every((id) => id === nodeId)) return undefined;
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
  // two hosts are better than one: the swarm's next leader is on the other
  if (logLeader === nodeId) await within(limitMs.logLead, group?.handLead(second ?? first));
  await within(limitMs.record, finish());
  return first;
}

/** Managers that may lead next, the best one first: not on the host of the log's leader, with the newest acknowledgement. */
function candidates(
  { acknowledgedAt, clock, managers, nodeId, replica }: HandoverPorts,
  logLeader: string | undefined,
): readonly string[] {
  const since = clock.now() - 3 * termMs.heartbeatEvery;
  const heardAt = (id: string): number => acknowledgedAt(id) ?? Number.NEGATIVE_INFINITY;
  return managers()
    .filter((id) => id !== nodeId && heardAt(id) >= since && !leavesLead(replica.store, id))
    .toSorted(
      (a, b) => Number(a === logLeader) - Number(b === logLeader) || heardAt(b) - heardAt(a),
    );
}
