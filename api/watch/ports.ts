import type { Clock } from '../../lib/clock.ts';
import type { Report } from '../../lib/report.ts';
import type { NodeMetrics } from '../metrics/ports.ts';
import type { LocalSwarm } from '../ports.ts';
import type { Turns } from '../turns.ts';

export interface FeedPorts {
  readonly swarm: Pick<LocalSwarm, 'read' | 'watch' | 'watchLoad' | 'leaderId' | 'local'>;
  readonly turns: Pick<Turns, 'next'>;
  readonly clock: Clock;
  readonly wallNow: () => number;
  /** Returns a unique name for a stream. */
  readonly newStream: () => string;
  /** Returns the metrics of this manager's machine. Never rejects. */
  readonly nodeMetrics: () => Promise<NodeMetrics>;
  readonly log: Report;
  /** Aborts when the API closes. */
  readonly closing: AbortSignal;
}
