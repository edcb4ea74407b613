import { type Command, InvalidArgumentError, Option } from 'commander';
import { hostFlag } from '../../client/host.ts';
import { repeatable } from '../../daemon/option-values.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { runAndExit } from '../reporting.ts';
import { parseTimeoutMs } from '../time-flag.ts';
import type { DeployOptions } from './steps/context.ts';
import { pruneOption, resolveImageOption } from './options.ts';

const waitMs = 600_000;

function stackIn(text: string): string {
  if (text === '') throw new InvalidArgumentError('the name of a stack must not be empty');
  if (!/\.ya?ml$/i.test(text)) return text;
  throw new InvalidArgumentError(
    `expected a stack name; to specify a Compose file, use --file ${shellWord(text)}`,
  );
}

/** Adds `natswarm deploy`, which deploys a Compose project as a stack. */
export function addDeployCommand(program: Command): void {
  program
    .command('deploy')
    .argument('[STACK]', 'stack name (default: the Compose project name)', stackIn)
    .description('deploy a Compose project as a stack and wait until it is running')
    .option(
      '-f, --file <FILE>',
      'Compose file (repeatable); - reads standard input (default: compose.yaml)',
      repeatable,
    )
    .addOption(new Option('-c, --compose-file <FILE>').argParser(repeatable).hideHelp())
    .option('--env-file <FILE>', 'environment file to use instead of .env (repeatable)', repeatable)
    .option('--profile <NAME>', 'Compose profile to enable (repeatable)', repeatable)
    .option('--dry-run', 'preview changes without applying them')
    .option('--build', 'build images before deploying', true)
    .option('--no-build', 'do not build images')
    .option(
      '--images-from <STACK>',
      'build nothing, and use the images of that stack’s last good release',
      stackIn,
    )
    .addOption(
      new Option('--keep-shipped', 'keep the images that keys have shipped').conflicts(
        'replaceShipped',
      ),
    )
    .option('--replace-shipped', 'replace shipped images, even with earlier ones')
    .addOption(pruneOption())
    .addOption(resolveImageOption())
    .option('--with-registry-auth', 'send registry credentials to the nodes')
    .option('-d, --detach', 'exit without waiting for services to converge')
    .addOption(
      new Option('--timeout <DURATION>', 'maximum time to wait for services to converge')
        .argParser(parseTimeoutMs)
        .default(waitMs, '10m'),
    )
    .option('--rollback-on-failure', 'roll back the whole stack if the deploy fails')
    .option('--replace', 'take the place of an unfinished deploy of the stack, instead of waiting')
    .option(
      '--allow-unsafe',
      'deploy even if an unsupported field weakens security, a project directory lacks its earlier data, the project has another name, or the stack loses its protection',
    )
    .option('--verbose', 'also print notes that need no action')
    .option(...hostFlag)
    .addHelpText(
      'after',
      '\nRequires Docker Compose and the docker CLI.\nExit code: 0 if all services are running, otherwise 1; also 1 if a registry outage may have hidden a new build. --dry-run uses the exit codes of natswarm plan.',
    )
    .action((stack: string | undefined, options: DeployOptions) =>
      runAndExit(async () => {
        const file = [...(options.file ?? []), ...(options.composeFile ?? [])];
        return (await import('./deploy.ts')).deploy(stack, { ...options, file });
      }),
    );
}
