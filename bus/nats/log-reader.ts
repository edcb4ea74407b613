import { jetstreamManager } from '@nats-io/jetstream';
import { limits } from '../../domain/common/limits.ts';
import { BusError, type LogRecord } from '../ports.ts';
import { statusOf, toBusError } from './errors.ts';
import type { NatsLink } from './link.ts';

const notFound = 404;

/**
 * Reads a stream from `from` on by JetStream's batched direct get; consumers are not used, since they hung when their host was
 * killed. Ends before a gap: it may be a purge that happened in between. Rejects with `BusError` when no record came.
 */
export async function readBatch(
  link: NatsLink,
  stream: string,
  from: number,
  recordsMax: number,
  pauseMsMax: number,
): Promise<readonly LogRecord[]> {
  const { direct } = await jetstreamManager(link.connection(), { checkAPI: false });
  const records: LogRecord[] = [];
  const { promise: ended, resolve: end } = Promise.withResolvers<Error | undefined>();
  // the package does not end a batch whose connection is lost, and has one time limit for all of it
  const timer = setTimeout(
    () => end(new BusError('timeout', 'the state log is not responding')),
    pauseMsMax,
  );
  const unsubscribe = link.onConnection(() =>
    end(new BusError('disconnected', 'the connection to the state log was lost')),
  );
  try {
    const batch = await direct.getBatch(stream, {
      seq: from,
      batch: recordsMax,
      // The server stops after the record that exceeds this limit.
      max_bytes: limits.logReadBytesMax,
      // A callback is used because the package's iterator would leave the subscription open.
      callback: (done, { seq, data }) => {
        if (done !== null) return end(done.err);
        // The data is copied, because a long-lived record would otherwise keep the whole network buffer alive.
        records.push({ seq, data: Uint8Array.from(data) });
        timer.refresh();
      },
    });
    const error = await ended;
    batch.stop();
    if (error !== undefined && records.length === 0 && statusOf(error) !== notFound) throw error;
    return withoutGap(records);
  } catch (error) {
    throw toBusError(error);
  } finally {
    clearTimeout(timer);
    unsubscribe();
  }
}

function withoutGap(records: readonly LogRecord[]): readonly LogRecord[] {
  const first = records[0]?.seq ?? 0;
  const gap = records.findIndex((record, index) => record.seq !== first + index);
  return gap === -1 ? records : records.slice(0, gap);
}
