import { randomUUID } from 'node:crypto';
import { lstatSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** `x` is O_EXCL: it follows no link, and fails if the file exists. */
const exclusiveCreate = { mode: 0o600, flag: 'wx', flush: true } as const;

export const replaceFlag = ['--replace', 'overwrite existing files'] as const;

/** Throws if the path exists, even as a broken link. */
export function requireFree(file: string): void {
  if (lstatSync(file, { throwIfNoEntry: false }) !== undefined)
    throw new Error(
      `${file} already exists; choose another path, or use --replace to overwrite it`,
    );
}

/**
 * Writes a private file for a user. Never follows a link, which another user may have put there.
 * @param isReplacing If true, an existing file is replaced atomically.
 */
export function writeOwnFile(file: string, data: string | Uint8Array, isReplacing = false): void {
  if (!isReplacing) requireFree(file);
  const written = isReplacing ? `${file}.${randomUUID()}` : file;
  writeFileSync(written, data, exclusiveCreate);
  if (isReplacing) renameSync(written, file);
}

/** Reports whether the path is a regular file that the current user owns. */
export function isOwnFile(file: string): boolean {
  const found = lstatSync(file, { throwIfNoEntry: false });
  return found?.isFile() === true && found.uid === process.getuid?.();
}

/** Throws unless the current user or root owns the file, because another owner may know its content. */
export function requireOwn(file: string): void {
  const owners = [process.getuid?.(), 0];
  if (!owners.includes(lstatSync(file).uid))
    throw new Error(`${file} belongs to another user; choose a file that you own`);
}

/** Creates the folder if needed, and returns a function that builds paths in it. Throws if the folder is another user's symbolic link. */
export function ownFolder(dir: string): (name: string) => string {
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const found = lstatSync(dir);
  if (found.isSymbolicLink() && found.uid !== process.getuid?.())
    throw new Error(
      `${dir} is a symbolic link owned by another user; specify the target directory instead`,
    );
  return (name) => join(dir, name);
}
