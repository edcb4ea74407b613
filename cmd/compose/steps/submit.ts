import { rmSync } from 'node:fs';
import type { Interruption } from '../../../client/interruption.ts';
import { recordSeeds } from '../../../compose/check/stale-volumes.ts';
import type { StackApi } from '../../../compose/stack-api.ts';
import type { ApplyOptions } from '../../../compose/submit/apply.ts';
import { createBindSources } from '../../../compose/submit/bind-sources.ts';
import { stackWarnings } from '../../../compose/translate/adapt.ts';
import { withProjectPaths } from '../../../compose/translate/directories.ts';
import { shellWord } from '../../../domain/common/shell.ts';
import { plan } from '../../plan/run.ts';
import { warn } from '../../release/follow.ts';
import { followPins } from '../data.ts';
import { requireResolvedTags, sendStack } from '../send.ts';
import type { CheckedStack } from './check.ts';
import type { DeployContext } from './context.ts';
import type { Source } from './read.ts';
import type { Translation } from './translate.ts';

/** The last step of a deploy: sends the stack, waits for it unless the deploy is detached, and prints the outcome. */
export async function submit(
  { options, api, isLocal, tempDir }: DeployContext,
  { projectDir }: Source,
  { project, file, seeds }: Translation,
  { deployOptions, write, submission, data, unapplied }: CheckedStack,
  interruption: Interruption,
): Promise<void> {
  // A seed fingerprints the project files with which a volume was filled, so that a later deploy notices changes to them.
  await recordSeeds(api, seeds);
  if (isLocal) {
    createBindSources(project);
    // If a service is now pinned to another node, the swarm must track its bind-mounted directories on that node.
    await followPins(data, async () => ({ ...(await submission()), prune: options.prune }));
  }
  const removeFiles = (): void => rmSync(tempDir, { recursive: true, force: true });
  const sendOptions = { ...deployOptions, write, removeFiles, interruption, projectDir };
  const sent = sendStack(api.host, api, file.stack, sendOptions);
  const summary = withProjectPaths(sent, project.services ?? {}).then(({ sites }) =>
    summaryOf(api, sites, options),
  );
  await printOutcome(summary, unapplied);
  requireResolvedTags(await sent);
}

/** Takes the place of `submit` in a dry run: prints what the deploy would change. */
export async function printPlan(
  { api }: DeployContext,
  { deployOptions, unapplied }: CheckedStack,
): Promise<void> {
  const asRelease = { renewsContents: true, keepsJobs: true, isRelease: true };
  await printOutcome(plan(api.stack, { ...deployOptions, ...asRelease }), unapplied);
}

/** Prints the warnings about the running stack, and returns the deploy's closing lines. */
async function summaryOf(
  api: StackApi,
  sites: readonly string[],
  { detach }: ApplyOptions,
): Promise<string> {
  if (detach === true) return `Run "docker stack ps ${shellWord(api.stack)}" to check progress.`;
  for (const line of await stackWarnings(api)) warn(`Warning: ${line}`);
  return [`Stack ${api.stack} is running.`, ...sites].join('\n');
}

/** Prints the outcome and then the warnings, so that they cannot scroll out of sight. Only the error of a failed deploy follows them. */
async function printOutcome(outcome: Promise<string>, warnings: readonly string[]): Promise<void> {
  try {
    process.stdout.write(`${await outcome}\n`);
  } finally {
    for (const line of warnings) warn(`Warning: ${line}`);
  }
}
