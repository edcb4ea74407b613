import { text } from 'node:stream/consumers';
import {
  type ComposeOptions,
  declaredNameOf,
  findCompose,
  type Program,
  type ReadProject,
  readProject,
  serviceNames,
} from '../../../compose/read/compose.ts';
import { warn } from '../../release/follow.ts';
import type { DeployOptions } from './context.ts';

/** A project as Docker Compose has read it. */
export interface Source extends ReadProject {
  readonly compose: Program;
  /** The `name` that the files declare, as opposed to one from a directory, a variable or the command. Never rejects. */
  readonly declaredName: Promise<string | undefined>;
  /** Lists the services of all profiles, which runs Compose again. */
  readonly definedServices: () => Promise<readonly string[] | undefined>;
}

/** The first step of a deploy: reads the project with Docker Compose, and prints its warnings. */
export async function readSource(
  stack: string | undefined,
  options: DeployOptions,
  tempDir: string,
): Promise<Source> {
  const compose = await findCompose();
  const input = options.file?.includes('-') ? await text(process.stdin) : undefined;
  const files: ComposeOptions = { ...options, input };
  const read = await readProject(compose, files, stack, tempDir);
  for (const line of read.warnings) warn(line);
  return {
    ...read,
    compose,
    declaredName: declaredNameOf(compose, files, tempDir).catch(() => undefined),
    definedServices: () => serviceNames(compose, files, read.project.name),
  };
}
