import { limits } from '../../common/limits.ts';
import { refilled } from '../../common/bucket.ts';

/** What to do with a message: read it, drop it, or disconnect its sender. */
export type BudgetVerdict = 'read' | 'drop' | 'cut';

const messageBucket = { burst: limits.nodeMessagesBurst, perS: limits.nodeMessagesPerS };
const byteBucket = { burst: limits.nodeBytesBurst, perS: limits.nodeBytesPerS };

interface Level {
  /** What may still be sent; negative after dropped messages. */
  messages: number;
  bytes: number;
  at: number;
}

/**
 * Limits what one node may send to the leader, with a token bucket for messages and one for bytes. Messages above the limit are
 * dropped and still counted: a node that sends twice the allowed burst is disconnected. Callers pass the time, ms, which must
 * not go back.
 */
export class MessageBudget {
  readonly #level: Level;

  constructor(nowMs: number) {
    this.#level = { messages: messageBucket.burst, bytes: byteBucket.burst, at: nowMs };
  }

  /**
   * Charges a received message to the budget, and returns what to do with it.
   * @param messages how many messages it counts as
   */
  spend(messages: number, bytes: number, nowMs: number): BudgetVerdict {
    const level = this.#level;
    const passedMs = nowMs - level.at;
    level.messages = refilled(level.messages, messageBucket, passedMs);
    level.bytes = refilled(level.bytes, byteBucket, passedMs);
    level.at = nowMs;
    // The debt is capped, so that a node that stops sending is admitted again after a fixed time.
    level.messages = Math.max(-messageBucket.burst, level.messages - messages);
    level.bytes = Math.max(-byteBucket.burst, level.bytes - bytes);
    if (level.messages === -messageBucket.burst || level.bytes === -byteBucket.burst) return 'cut';
    return level.messages < 0 || level.bytes < 0 ? 'drop' : 'read';
  }
}
