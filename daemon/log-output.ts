import { fstatSync, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import type { DestinationStream } from 'pino';

/** Limit for unread lines, bytes; further lines are dropped. */
const waitingBytesMax = 1024 * 1024;

/** Returns a log destination for standard output. A write neither throws nor waits, and dropped lines are counted. */
export function logOutput(): DestinationStream {
  const kind = fstatSync(1);
  const write = kind.isFIFO() || kind.isSocket() || isatty(1) ? toStream() : toFile;
  let lostLines = 0;
  return {
    write: (line) => {
      const notice = { level: 'warn', lines: lostLines, msg: 'log_lost' };
      const text = lostLines === 0 ? line : `${JSON.stringify(notice)}\n${line}`;
      const isWritten = write(text);
      lostLines = isWritten ? 0 : lostLines + 1;
    },
  };
}

function toFile(text: string): boolean {
  try {
    writeSync(1, text);
    return true;
  } catch {
    return false;
  }
}

/** Returns a writer for a pipe, socket or terminal. Node buffers instead of waiting for the reader, so excess lines are dropped. */
function toStream(): (text: string) => boolean {
  const { stdout } = process;
  let isOpen = true;
  stdout.on('error', () => (isOpen = false));
  return (text) => {
    if (!isOpen || stdout.writableLength > waitingBytesMax) return false;
    stdout.write(text);
    return true;
  };
}
