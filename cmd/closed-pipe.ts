import { fstatSync } from 'node:fs';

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
  const poll = stats.isFIFO() || stats.isSocket() ? loadPoll() : undefined;
  if (poll === undefined) return;
  // A struct pollfd has the descriptor in 32 bits, and then the requested and the returned events in 16 bits each.
  const request = new Int32Array([fd, 0]);
  const returned = new Int16Array(request.buffer, 6);
  setInterval(() => {
    if (poll(request) > 0 && (returned[0] ?? 0) & readerGone) process.exit();
  }, checkEveryMs).unref();
}

/** Returns a function that polls one descriptor without waiting, or undefined if this Node.js has no `node:ffi`. */
function loadPoll(): ((request: Int32Array) => number) | undefined {
  // The warning that the module is experimental would appear among the command's own warnings.
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = (): void => undefined;
  try {
    const { functions } = process.getBuiltinModule('node:ffi').dlopen(null, {
      poll: { arguments: ['pointer', 'u32', 'i32'], return: 'i32' },
    });
    return (request) => functions.poll(request, 1, 0);
  } catch {
    return undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}
