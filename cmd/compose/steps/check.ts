import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '../../../client/client.ts';
import { refuseUnplaceable } from '../../../compose/check/replacements.ts';
import { unappliedWarnings } from '../../../compose/check/unapplied.ts';
import { expectedReads } from '../../../compose/plan/read-ahead.ts';
import type { StackDeployOptions } from '../../../compose/submit/stack-deploy.ts';
import {
  rehearse,
  type ReleaseOptions,
  rehearsedSubmission,
  type Submission,
} from '../../../compose/submit/submission.ts';
import type { Fields } from '../../../compose/translate/supported-fields.ts';
import { type DataSteps, prepareVolumes } from '../data.ts';
import { checkNamedVolumes } from '../named-volumes.ts';
import type { DeployContext, DeployOptions } from './context.ts';
import type { Source } from './read.ts';
import type { Translation } from './translate.ts';

/** A stack that has passed the checks, and whose stack file is on the disk. */
export interface CheckedStack {
  /** The options with which `docker stack deploy` reads that file. */
  readonly deployOptions: DeployOptions &
    StackDeployOptions & { readonly releaseOptions: ReleaseOptions };
  /** Replaces the content of the stack file. */
  readonly write: (stack: Fields) => void;
  /** Runs `docker stack deploy` without effect, and resolves with the specs that it would send. */
  readonly submission: () => Promise<Submission>;
  readonly data: DataSteps;
  /** Warnings about what the project declares and this deploy does not apply. */
  readonly unapplied: readonly string[];
}

/** The third step of a deploy: writes the stack file, rejects if the stack cannot be placed or would lose data, and prepares its volumes. */
export async function check(
  { options, api, nodes, tracked, status, tempDir }: DeployContext,
  { definedServices }: Source,
  { project, file, volumes, deployed, drifts, imagesFrom }: Translation,
  declaredName: string | undefined,
): Promise<CheckedStack> {
  const { host, stack } = api;
  const { dryRun = false, prune = false } = options;
  for (const [path, content] of file.files) writeFileSync(path, content, { mode: 0o600 });
  const stackPath = join(tempDir, 'stack.json');
  const write = (part: Fields): void =>
    writeFileSync(stackPath, JSON.stringify(part), { mode: 0o600 });
  write(file.stack);
  const reads = expectedReads(stack, file.stack, options.resolveImage);
  const { allowUnsafe, keepShipped, replaceShipped } = options;
  const shipped = keepShipped ? 'keep' : replaceShipped ? 'replace' : undefined;
  // A manager of 0.7 refuses fields that it does not know.
  const releaseOptions: ReleaseOptions = status
    ? { project: declaredName, allowUnsafe, shipped, imagesFrom }
    : {};
  const deployOptions = {
    ...options,
    composeFile: [stackPath],
    expectedReads: reads,
    releaseOptions,
  };
  const submission = async (): Promise<Submission> =>
    rehearsedSubmission(stack, (await rehearse(host, stack, deployOptions)).steps);
  const data = { client: new Client(host), stack, project, tracked, nodes };

  await refuseUnplaceable(api, file.stack, deployed, submission);
  await checkNamedVolumes(host, project, deployed.services, submission);
  await prepareVolumes(data, volumes, submission, { dryRun, tempDir });
  const unapplied = await unappliedWarnings(api, file.stack, { prune, drifts, definedServices });
  return { deployOptions, write, submission, data, unapplied };
}
