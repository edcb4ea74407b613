import { spawnSync } from 'node:child_process';
import { expect, test } from '@jest/globals';

const moduleUrl = (path: string): string =>
  JSON.stringify(new URL(`../../../${path}`, import.meta.url).href);

/** Frees 64 MB between blocks that stay in use, which glibc keeps, and prints by how many MB the process then shrinks. */
const program = `
  import { setTimeout as sleep } from 'node:timers/promises';
  import { trimMemory } from ${moduleUrl('daemon/trim-memory.ts')};
  import { loadLibc } from ${moduleUrl('lib/libc.ts')};
  const libc = loadLibc({
    malloc: { arguments: ['u64'], return: 'pointer' },
    memset: { arguments: ['pointer', 'i32', 'u64'], return: 'pointer' },
    free: { arguments: ['pointer'], return: 'void' },
  });
  const blocks = Array.from({ length: 2_000 }, () => libc.memset(libc.malloc(64_000n), 1, 64_000n));
  for (const [n, block] of blocks.entries()) if (n % 2 === 0) libc.free(block);
  const before = process.memoryUsage.rss();
  trimMemory(1);
  await sleep(2);
  console.log((before - process.memoryUsage.rss()) / 1e6);
`;

test('memory that was freed returns to the system, without a warning in the log', () => {
  const { stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    encoding: 'utf8',
  });
  expect(stderr).toBe('');
  expect(Number(stdout)).toBeGreaterThan(40);
});
