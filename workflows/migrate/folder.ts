import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readText } from '../../daemon/read-text.ts';
import { errorText } from '../../domain/common/errors.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { parseJson } from '../../lib/parse-json.ts';
import { ownFolder, requireFree, requireOwn, writeOwnFile } from '../../client/new-file.ts';
import { writeSecrets } from './secret-files.ts';
import type { SwarmExport } from './translate.ts';

// Reads and writes the directory that `natswarm migrate export` creates.

const swarmFile = 'swarm.json';

/** Throws if the folder already holds an export that must not be replaced, so that the command fails early. */
export function requireNoExport(dir: string, isReplacing: boolean): void {
  if (!isReplacing) requireFree(join(dir, swarmFile));
}

export function writeExport(
  dir: string,
  moved: SwarmExport,
  secrets: ReadonlyMap<string, Buffer>,
): void {
  const file = ownFolder(dir);
  writeSecrets(dir, secrets);
  // This file is written last, because it marks the export as complete.
  writeOwnFile(file(swarmFile), `${JSON.stringify(moved, undefined, 2)}\n`, true);
}

export function readJson(file: string): unknown {
  const text = readText(file);
  try {
    return parseJson(text);
  } catch (error) {
    throw new Error(`${file} is not valid JSON: ${errorText(error)}`, { cause: error });
  }
}

export function readExport(dir: string): SwarmExport {
  const file = join(dir, swarmFile);
  if (!existsSync(file))
    throw new Error(
      `${dir} has no ${swarmFile}: natswarm migrate export ${shellWord(dir)} writes it`,
    );
  requireOwn(file);
  const moved = readJson(file) as Partial<SwarmExport> | null;
  if (moved?.Format !== 1 || !Array.isArray(moved.Services) || !Array.isArray(moved.Nodes))
    throw new Error(`${file} was not written by this version of natswarm migrate export`);
  return moved as SwarmExport;
}
