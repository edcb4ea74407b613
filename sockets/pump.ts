/**
 * Forwards data from one socket to another with few allocations. A "pump" is a value for a socket's `onread` option: Node reads into the
 * pump's buffer and calls its callback, instead of allocating a buffer and emitting an event for each read.
 */

import { type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net';
import { limits } from '../domain/common/limits.ts';

/** Writes data, and calls `sent` when all of it has been handed to the operating system. */
export type Write = (data: Buffer, sent: () => void) => void;

/**
 * Returns the `onread` option with which the socket `from` forwards its data to the socket `to`. It reuses one buffer, because one for
 * each read would keep the garbage collector busy.
 * @param pendingBytesMax reading pauses while more bytes are unsent. It must be 0 unless `write` copies the data out of the buffer.
 */
export function pump(
  from: () => Socket,
  to: () => Socket,
  write: Write = (data, sent) => {
    to().write(data, sent);
  },
  pendingBytesMax = 0,
): OnReadOpts & { readonly send: (data: Buffer) => boolean } {
  const buffer = Buffer.allocUnsafeSlow(limits.pumpBufferBytes);
  const resume = (): void => {
    if (pendingBytesMax === 0 || to().writableLength <= pendingBytesMax) from().resume();
  };
  const send = (data: Buffer): boolean => {
    write(data, resume);
    // Returning false pauses `from` until `resume`, so that the next read does not overwrite unsent data.
    return to().destroyed || to().writableLength <= pendingBytesMax;
  };
  return { buffer, callback: (size) => send(buffer.subarray(0, size)), send };
}

/** The size of a slab, which is a recycled buffer that collects small reads for one large write. */
const slabBytes = 256 * 1_024;

/**
 * Returns a pump from or to a TLS socket. It copies the data, because a paused TLS socket still delivers what it has decrypted, and
 * joins the records into large writes from recycled buffers. Call `flush` before ending `to`.
 */
export function batchingPump(
  from: () => Socket,
  to: Socket,
): ReturnType<typeof pump> & { readonly flush: () => void } {
  const spareSlabs: Buffer[] = [];
  let slab: Buffer = Buffer.allocUnsafeSlow(slabBytes);
  let usedBytes = 0;
  let resumeReading: () => void;
  const flush = (): void => {
    if (usedBytes === 0) return;
    const outgoing = slab;
    to.write(outgoing.subarray(0, usedBytes), () => {
      spareSlabs.push(outgoing);
      resumeReading();
    });
    slab = spareSlabs.pop() ?? Buffer.allocUnsafeSlow(slabBytes);
    usedBytes = 0;
  };
  const write: Write = (data, resume) => {
    resumeReading = resume;
    if (usedBytes + data.length > slabBytes) flush();
    // A slab that does not fill up is written at the end of this turn of the event loop.
    if (usedBytes === 0) setImmediate(flush);
    usedBytes += data.copy(slab, usedBytes);
  };
  return { ...pump(from, () => to, write, 4 * slabBytes), flush };
}

/** Returns the data that a socket buffered before it had a reader. */
export function unread(socket: Socket): Buffer {
  const pieces: Buffer[] = [];
  for (let piece; (piece = socket.read() as Buffer | null) !== null;) pieces.push(piece);
  return Buffer.concat(pieces);
}

/** The underlying handle, which Node's types omit. */
interface Holder {
  _handle: { reading: boolean; readStop(): void } | null;
}

/**
 * Returns a new socket for the same connection that reads with `onread`, which Node supports for outgoing connections only. The old
 * socket still represents the connection to its server, and each closes with the other. Its buffer must be empty.
 */
export function reread(socket: Socket, onread: OnReadOpts): Socket {
  const holder = socket as unknown as Holder;
  const handle = holder._handle;
  holder._handle = null;
  // Reading is stopped so that the new socket starts it again, which also delivers an end of stream that has already arrived.
  handle?.readStop();
  if (handle !== null) handle.reading = false;
  const options = { handle, onread, allowHalfOpen: true, highWaterMark: limits.streamBufferBytes };
  const replacement = new Socket(options as unknown as SocketConstructorOpts);
  replacement.on('close', () => socket.destroy());
  socket.on('close', () => replacement.destroy());
  return replacement;
}
