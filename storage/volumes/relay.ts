import type { OnReadOpts, Socket } from 'node:net';
import type { Writable } from 'node:stream';

const slabBytes = 256 * 1_024;
const pendingBytesMax = 4 * slabBytes;

/**
 * Forwards a socket's data in large writes from recycled buffers. With a new buffer for each TLS record, garbage collection would
 * cost more than the encryption. The data is copied, because a paused TLS socket still delivers what it has decrypted.
 */
export class Relay implements OnReadOpts {
  readonly buffer = Buffer.allocUnsafeSlow(slabBytes / 2);
  readonly #from: () => Socket;
  readonly #to: Writable;
  readonly #spare: Buffer[] = [];
  #slab: Buffer = Buffer.allocUnsafeSlow(slabBytes);
  #length = 0;

  constructor(from: () => Socket, to: Writable) {
    this.#from = from;
    this.#to = to;
  }

  readonly callback = (size: number, data: Uint8Array): boolean => {
    if (this.#length + size > slabBytes) this.flush();
    if (this.#length === 0) setImmediate(() => this.flush());
    this.#slab.set(data.subarray(0, size), this.#length);
    this.#length += size;
    return this.#to.writableLength < pendingBytesMax;
  };

  flush(): void {
    if (this.#length === 0) return;
    const slab = this.#slab;
    this.#to.write(slab.subarray(0, this.#length), () => {
      this.#spare.push(slab);
      if (this.#to.writableLength < pendingBytesMax) this.#from().resume();
    });
    this.#slab = this.#spare.pop() ?? Buffer.allocUnsafeSlow(slabBytes);
    this.#length = 0;
  }
}
