import { run } from '../../netplane/run.ts';

/** Runs a program in a network namespace, and resolves with its output. */
export const runIn = (
  namespace: string,
  command: readonly string[],
  input?: string,
): Promise<string> => run(['nsenter', `--net=${namespace}`, '--', ...command], input);
