import { access, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncDir } from '../durable-file.ts';
import { type Checkpoint, JournalError } from '../ports.ts';
import { type FileOptions, FrameWriter, readFrames } from './frames.ts';

/** The size of a data frame. A header frame comes first, with 8 bytes of sequence, 8 bytes of size and the hash as text. */
const pieceBytes = 1024 * 1024;

/** Replaces the checkpoint; after a crash there is the old one or the new one. */
export async function writeCheckpoint(
  options: Omit<FileOptions, 'kind'>,
  checkpoint: Checkpoint,
): Promise<void> {
  const file = `${options.file}.new`;
  await rm(file, { force: true });
  try {
    await writeNew({ ...options, file, kind: 'checkpoint' }, checkpoint);
  } catch (error) {
    // half a file only takes space that the disk lacks
    await rm(file, { force: true }).catch(() => {});
    throw error;
  }
  await rename(file, options.file);
  await syncDir(dirname(options.file));
}

async function writeNew(options: FileOptions, checkpoint: Checkpoint): Promise<void> {
  const writer = await FrameWriter.create(options);
  try {
    const head = Buffer.alloc(16);
    head.writeBigUInt64BE(BigInt(checkpoint.seq), 0);
    head.writeBigUInt64BE(BigInt(checkpoint.data.length), 8);
    await writer.write(Buffer.concat([head, Buffer.from(checkpoint.hash)]));
    for (let at = 0; at < checkpoint.data.length; at += pieceBytes)
      await writer.write(checkpoint.data.subarray(at, at + pieceBytes));
    await writer.sync();
  } finally {
    await writer.close();
  }
}

/** Reads the checkpoint, or returns undefined if there is none. Throws `JournalError` if it is incomplete. */
export async function readCheckpoint(
  options: Omit<FileOptions, 'kind'>,
): Promise<Checkpoint | undefined> {
  await rm(`${options.file}.new`, { force: true });
  const missing = await access(options.file).then(
    () => false,
    () => true,
  );
  if (missing) return undefined;
  const frames = readFrames({ ...options, kind: 'checkpoint' });
  const head = (await frames.next()).value;
  if (head === undefined || head.length < 16) throw incompleteError(options.file);
  const pieces: Buffer[] = [];
  for await (const piece of frames) pieces.push(piece);
  const data = Buffer.concat(pieces);
  if (BigInt(data.length) !== head.readBigUInt64BE(8)) throw incompleteError(options.file);
  return { seq: Number(head.readBigUInt64BE(0)), hash: head.subarray(16).toString(), data };
}

const incompleteError = (file: string): JournalError =>
  new JournalError(`${file} is damaged: incomplete checkpoint`);
