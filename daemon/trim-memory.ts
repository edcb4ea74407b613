import { loadLibc } from '../lib/libc.ts';

const trimEveryMs = 30_000;

/**
 * Periodically returns freed memory to the system, because glibc keeps what V8's parser and compilers have used. Its settings for
 * that would cost CPU in every allocation. Other C libraries have no such function, and then this does nothing.
 */
export function trimMemory(everyMs = trimEveryMs): void {
  const libc = loadLibc({ malloc_trim: { arguments: ['u64'], return: 'i32' } });
  if (libc !== undefined) setInterval(() => libc.malloc_trim(0n), everyMs).unref();
}
