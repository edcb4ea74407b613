// Runs the job of a GitHub Actions workflow from a guide.

import { expect } from '@jest/globals';
import { BASH } from './engine.ts';
import type { Laptop } from './hosts/laptop.ts';
import { programs } from './page-examples.ts';
import { mustRunLong } from './recovery-site.ts';
import type { SshHost } from './ssh-hosts.ts';

export type Values = Record<string, string>;
type Runner = Laptop | SshHost;

export const workflowNamed = (page: string, name: string): string =>
  programs(page, 'yaml').find((one) => one.startsWith(`name: ${name}\n`)) ?? '';

/** What a runner does before each step. */
const prelude = `exec &> >(tee ~/step.log)
set -ae
GITHUB_ENV=$RUNNER_TEMP/env GITHUB_PATH=$RUNNER_TEMP/path
touch "$GITHUB_ENV" "$GITHUB_PATH"
. "$GITHUB_ENV"
for dir in $(cat "$GITHUB_PATH"); do PATH=$dir:$PATH; done
cd "\${GITHUB_WORKSPACE:-.}"`;

/** Stands in for an action: the project is checked out already, and the runner must have the requested Node.js. */
async function runAction(runner: Runner, step: string): Promise<void> {
  const action = /uses: (\S+)@/.exec(step)?.[1];
  if (action === 'actions/checkout') return;
  expect(action).toBe('actions/setup-node');
  const major = await mustRunLong(runner, `node -p 'parseInt(process.versions.node)'`);
  expect(/node-version: (\d+)/.exec(step)?.[1]).toBe(major);
}

/**
 * Runs the job up to its first failure, and returns the name and output of its last step. No step may print a secret.
 * @param values the values of the workflow's expressions
 * @param variables further variables of the runner
 */
export async function runWorkflow(
  runner: Runner,
  workflow: string,
  values: Values,
  variables: Values = {},
): Promise<object> {
  const valueOf = (expression: string): string => {
    if (expression.startsWith('!')) return valueOf(expression.slice(1)) ? '' : 'true';
    const value = values[expression];
    if (value === undefined) throw new Error(`unknown expression ${expression}`);
    return value;
  };
  const temp = await mustRunLong(runner, 'mktemp -d -p ~');
  const selected = workflow
    .split(/^ {6}- /m)
    .slice(1)
    .filter((step) => {
      const condition = / if: (.*)/.exec(step)?.[1];
      return condition === undefined || valueOf(condition.replaceAll(/[${} ]/g, ''));
    });
  let last = {};
  for (const step of selected) {
    const [head = '', script] = step.split('run: |\n');
    if (script === undefined) {
      await runAction(runner, step);
      continue;
    }
    const env: Values = { CI: 'true', RUNNER_TEMP: temp, ...variables };
    for (const [, name = '', expression = ''] of head.matchAll(/ ([A-Z_]+): \$\{\{ (\S+) \}\}/g))
      env[name] = valueOf(expression);
    const assignments = Object.entries(env).map((entry) => entry.join('='));
    const argv = ['env', ...assignments, ...BASH, `${prelude}\n${script}`];
    const { code, stdout } = await runner.exec(argv, { timeoutMs: 240_000 });
    expect(stdout).not.toMatch(/pull-token|PRIVATE KEY/);
    last = { step: /^name: (.*)/.exec(head)?.[1], code, stdout };
    if (code !== 0) break;
  }
  return last;
}

/** Matches the result of a job that has ended at this step. */
export const ending = (step: string, code: number, text: string): object => ({
  step,
  code,
  stdout: expect.stringContaining(text),
});
