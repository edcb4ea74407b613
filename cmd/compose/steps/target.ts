import { shellWord } from '../../../domain/common/shell.ts';
import { requireSameProject } from '../../../domain/releases/protection.ts';
import type { DeployContext } from './context.ts';
import type { Source } from './read.ts';

/**
 * Refuses a deploy that may be meant for another stack, before anything is built. Resolves with the `name` that the files declare.
 * @param isNamed the command has named the stack
 */
export async function checkTarget(
  { options, api, status }: DeployContext,
  { declaredName }: Source,
  isNamed: boolean,
): Promise<string | undefined> {
  const { stack } = api;
  if (status?.Protected && !isNamed)
    throw new Error(
      `stack ${stack} is protected, so the command must name it. Run "natswarm deploy ${shellWord(stack)}" if you mean that stack, or name another one`,
    );
  const project = await declaredName;
  if (!options.allowUnsafe && status?.Services.length)
    requireSameProject(stack, status.Project, project);
  return project;
}
