import type { Socket } from 'node:net';

/** Prefixes a DNS message with its two-byte length, as TCP requires (RFC 1035, 4.2.2). */
export function withLength(message: Buffer): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}

/** Passes each DNS message of a TCP connection to `take`. It buffers at most one incomplete message, of up to 64 KiB. */
export function readMessages(socket: Socket, take: (message: Buffer) => void): void {
  let buffered = Buffer.alloc(0);
  socket.on('data', (data: Buffer) => {
    buffered = Buffer.concat([buffered, data]);
    while (buffered.length >= 2) {
      const end = 2 + buffered.readUInt16BE(0);
      if (buffered.length < end) return;
      const message = Buffer.from(buffered.subarray(2, end));
      buffered = buffered.subarray(end);
      take(message);
    }
  });
}
