import { fstatSync } from 'node:fs';
import { loadLibc } from '../lib/libc.ts';

const checkEveryMs = 500;
/** The flags POLLERR and POLLHUP of poll(2), with which a pipe or a socket reports that its reader is gone. */
const readerGone = 0x8 | 0x10;

/**
 * Exits quietly when the reader of stdout has closed it, even if there is nothing to write: `natswarm logs --follow web | head -1`.
 * Node.js notices that only at the next write, so this calls poll(2). Where it cannot, the command still exits at that write.
 */
export function exitWithClosedPipe(): void {
  const { fd } = process.stdout;
  const stats = fstatSync(fd);
  if (!stats.isFIFO() && !stats.isSocket()) return;
  const libc = loadLibc({ poll: { arguments: ['pointer', 'u32', 'i32'], return: 'i32' } });
  if (libc === undefined) return;
  // A struct pollfd has the descriptor in 32 bits, and then the requested and the returned events in 16 bits each.
  const request = new Int32Array([fd, 0]);
  const returned = new Int16Array(request.buffer, 6);
  setInterval(() => {
    if (libc.poll(request, 1, 0) > 0 && (returned[0] ?? 0) & readerGone) process.exit();
  }, checkEveryMs).unref();
}
