import { open, rename } from 'node:fs/promises';
import { dirname } from 'node:path';

/** Makes the names in a folder durable: files created, renamed or removed in it. */
export async function syncDir(dir: string): Promise<void> {
  await using handle = await open(dir, 'r');
  await handle.sync();
}

async function writeAndSync(file: string, data: Uint8Array | string): Promise<void> {
  await using handle = await open(file, 'w', 0o600);
  await handle.writeFile(data);
  await handle.sync();
}

/** Replaces a file: after a crash there is the whole old or new one. Readable by the owner only. */
export async function replaceFile(file: string, data: Uint8Array | string): Promise<void> {
  await writeAndSync(`${file}.new`, data);
  await rename(`${file}.new`, file);
  await syncDir(dirname(file));
}
