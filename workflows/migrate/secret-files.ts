// `DIR/secrets/` of an export. It may also hold the user's own files, so a manifest records which ones the export wrote.

import { createHash } from 'node:crypto';
import { existsSync, lstatSync, readdirSync, readFileSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { ownFolder, requireOwn, writeOwnFile } from '../../client/new-file.ts';

type Secrets = ReadonlyMap<string, Buffer>;

/** The manifest's file name; no secret's starts with a dot. It is removed with the secrets, because a digest reveals a weak password. */
const manifestName = '.natswarm-export.json';
const manifestSchema = v.object({
  createdFolder: v.boolean(),
  files: v.array(v.object({ name: v.string(), sha256: v.string() })),
});
type Manifest = v.InferOutput<typeof manifestSchema>;

export const secretPath = (dir: string, name = ''): string => join(dir, 'secrets', name);

const digestOf = (content: Buffer): string => createHash('sha256').update(content).digest('hex');
const statOf = (file: string) => lstatSync(file, { throwIfNoEntry: false });
const hasDigest = (file: string, sha256: string): boolean =>
  statOf(file)?.isFile() === true && digestOf(readFileSync(file)) === sha256;

/** Returns the manifest without the files that changed after the export, or undefined if it is missing or invalid. */
function readManifest(dir: string): Manifest | undefined {
  const text = readSecret(dir, manifestName)?.toString();
  const { success, output } = v.safeParse(v.pipe(v.string(), v.parseJson(), manifestSchema), text);
  if (!success) return undefined;
  const present = new Set(readdirSync(secretPath(dir)));
  const files = output.files.filter(
    ({ name, sha256 }) => present.has(name) && hasDigest(secretPath(dir, name), sha256),
  );
  return { ...output, files };
}

/** Throws if writing these secrets would overwrite a file that no export wrote. */
export function requireNoConflict(dir: string, secrets: Secrets): void {
  const exported = new Set(readManifest(dir)?.files.map(({ name }) => name));
  for (const [name, content] of secrets) {
    const file = secretPath(dir, name);
    if (statOf(file) !== undefined && !exported.has(name) && !hasDigest(file, digestOf(content)))
      throw new Error(
        `${file} already exists and differs from secret ${name}: move it, or export to another directory`,
      );
  }
}

/** Replaces the secrets of an earlier export. A user's file with the same content remains the user's. */
export function writeSecrets(dir: string, secrets: Secrets): void {
  requireNoConflict(dir, secrets);
  removeSecrets(dir);
  const createdFolder = !existsSync(secretPath(dir));
  const file = ownFolder(secretPath(dir));
  const missing = [...secrets].filter(([name]) => !existsSync(file(name)));
  const files = missing.map(([name, content]) => ({ name, sha256: digestOf(content) }));
  // The manifest is written first, so that an interrupted export can be repeated.
  writeOwnFile(file(manifestName), JSON.stringify({ createdFolder, files }), true);
  for (const [name, content] of missing) writeOwnFile(file(name), content);
}

/** Returns a secret's exported content, or undefined if the export does not contain it. */
export function readSecret(dir: string, name: string): Buffer | undefined {
  const file = secretPath(dir, name);
  if (!existsSync(file)) return undefined;
  requireOwn(file);
  return readFileSync(file);
}

/** Removes the files that the export wrote, and no others. */
export function removeSecrets(dir: string): void {
  const manifest = readManifest(dir);
  if (manifest === undefined) return;
  for (const { name } of manifest.files) rmSync(secretPath(dir, name));
  rmSync(secretPath(dir, manifestName));
  const folder = secretPath(dir);
  if (manifest.createdFolder && readdirSync(folder).length === 0) rmdirSync(folder);
}
