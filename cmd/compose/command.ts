import { type Command, InvalidArgumentError, Option } from 'commander';
import { durationIn } from '../../domain/duration.ts';
import { hostFlag } from '../client/host.ts';
import { reporting } from '../reporting.ts';
import { pruneOption, resolveImageOption } from '../stack-deploy.ts';
import type { DeployOptions } from './deploy.ts';

const waitMs = 600_000;

const collected = (one: string, others: readonly string[] = []): readonly string[] => [
  ...others,
  one,
];

function limitIn(text: string): number {
  const ms = durationIn(text);
  if (ms !== undefined && ms > 0) return ms;
  throw new InvalidArgumentError('use a duration such as 90s or 10m');
}

function stackIn(text: string): string {
  if (!/\.ya?ml$/i.test(text)) return text;
  throw new InvalidArgumentError(`it is the name of the stack; name the file with --file ${text}`);
}

/** `natswarm deploy`: compose files as services of the swarm. */
export function addDeployCommand(program: Command): void {
  program
    .command('deploy')
    .argument('[STACK]', 'its name; default: that in the files, or that of their folder', stackIn)
    .description('deploy compose files as a stack, and wait until it runs')
    .option(
      '-f, --file <FILE>',
      'compose file (repeatable); - reads standard input (default: compose.yaml, as docker compose finds it)',
      collected,
    )
    .addOption(new Option('-c, --compose-file <FILE>').argParser(collected).hideHelp())
    .option('--env-file <FILE>', 'file with variables instead of .env (repeatable)', collected)
    .option('--profile <NAME>', 'also deploy services of this profile (repeatable)', collected)
    .option('--dry-run', 'show what would change, as natswarm plan does, and change nothing')
    .option('--no-build', 'use the images that the files name, and build none')
    .addOption(pruneOption())
    .addOption(resolveImageOption())
    .option('--with-registry-auth', 'send the nodes your login to the registry')
    .option('-d, --detach', 'do not wait until the services run')
    .addOption(
      new Option('--timeout <DURATION>', 'how long to wait for the services')
        .argParser(limitIn)
        .default(waitMs, '10m'),
    )
    .option('--rollback-on-failure', 'bring the stack back to what it was if it does not run')
    .option('--allow-unsafe', 'deploy even if an unsupported field weakens security or loses data')
    .option(...hostFlag)
    .addHelpText(
      'after',
      '\nNeeds Docker Compose and the docker CLI.\n' +
        'Exit code: 0 when all services run, 1 otherwise; with --dry-run that of natswarm plan.',
    )
    .action((stack: string | undefined, options: DeployOptions) =>
      reporting(async () => {
        const file = [...(options.file ?? []), ...(options.composeFile ?? [])];
        return (await import('./deploy.ts')).deploy(stack, { ...options, file });
      }),
    );
}
