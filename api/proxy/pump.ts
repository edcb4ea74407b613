import { type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net';
import { limits } from '../../domain/limits.ts';

/** Writes, and calls `sent` when the last of it has gone to the system. */
export type Write = (data: Buffer, sent: () => void) => void;

/** Forwards data through one reused buffer: one for each read would keep the garbage collector busy. */
export function pump(
  from: () => Socket,
  to: () => Socket,
  write: Write = (data, sent) => {
    to().write(data, sent);
  },
): OnReadOpts & { readonly send: (data: Buffer) => boolean } {
  const buffer = Buffer.allocUnsafeSlow(limits.pumpBufferBytes);
  const resume = (): void => {
    from().resume();
  };
  const send = (data: Buffer): boolean => {
    write(data, resume);
    // the buffer is free again when all of it was written
    return to().destroyed || to().writableLength === 0;
  };
  return { buffer, callback: (size) => send(buffer.subarray(0, size)), send };
}

/** Data that arrived before there was a reader. */
export function unread(socket: Socket): Buffer {
  const pieces: Buffer[] = [];
  for (let piece; (piece = socket.read() as Buffer | null) !== null; ) pieces.push(piece);
  return Buffer.concat(pieces);
}

/** The underlying handle, which Node's types omit. */
interface Holder {
  _handle: { reading: boolean; readStop(): void } | null;
}

/**
 * The same connection, read with `onread`: Node supports that for outgoing connections only. The previous socket represents it towards
 * its server: each ends with the other. Its buffer must be empty.
 */
export function reread(socket: Socket, onread: OnReadOpts): Socket {
  const holder = socket as unknown as Holder;
  const handle = holder._handle;
  holder._handle = null;
  // starting again delivers an end that has already arrived
  handle?.readStop();
  if (handle !== null) handle.reading = false;
  const options = { handle, onread, allowHalfOpen: true, highWaterMark: limits.streamBufferBytes };
  const bare = new Socket(options as SocketConstructorOpts);
  bare.on('close', () => socket.destroy());
  socket.on('close', () => bare.destroy());
  return bare;
}
