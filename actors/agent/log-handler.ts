import { type LogRequest, logRequestFrom } from '../../bus/log-bodies.ts';
import { Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import { background } from '../../lib/report.ts';
import { FeedHandler } from './feed-handler.ts';
import { Feed } from './feed.ts';
import type { AgentPartPorts } from './ports/agent.ts';
import { type Executor, NoContainer } from './ports/executor.ts';
import { isRetryable, shortErrorText } from './task-status.ts';

export interface LogHandlerPorts extends AgentPartPorts {
  readonly executor: Pick<Executor, 'logs'>;
  /** Maximum number of concurrent log streams. Defaults to `limits.logFeedsMax`. */
  readonly feedsMax?: number;
}
type Open = Extract<LogRequest, { readonly ask: 'open' }>;

/** Creates the handler that streams this node's container logs to managers. */
export function logHandler(ports: LogHandlerPorts): FeedHandler<Open> {
  const { executor, feedsMax = limits.logFeedsMax, nodeId, wallNow } = ports;
  return new FeedHandler<Open>(ports, {
    name: 'log',
    max: feedsMax,
    parseRequest: logRequestFrom,
    open: ({ taskId, options, wholeUpTo }, scope) => {
      const feed = new Feed(wallNow);
      const read = (onFirst: () => void): void => {
        const frames = executor.logs({ id: taskId, nodeId }, options, scope);
        background(feed.fill(frames, faultOf, onFirst), ports.log, 'log_not_read');
      };
      return { feed, read, ...(wholeUpTo !== undefined && { whole: feed.whole(wholeUpTo) }) };
    },
  });
}

const faultOf = (error: unknown): Fault =>
  new Fault(
    isRetryable(error) ? 'Unavailable' : 'Unknown',
    shortErrorText(error),
    'manager',
    error instanceof NoContainer ? 'no-container' : undefined,
  );
