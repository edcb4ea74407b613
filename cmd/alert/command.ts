import { type Command, Option } from 'commander';
import { daemonCommand } from '../../client/host.ts';
import { targetTypes } from '../../domain/model/alerting.ts';
import { formatOption } from '../docker-compat.ts';
import { runAndExit } from '../reporting.ts';
import type { AlertOptions } from './run.ts';

type Verb = 'add' | 'test' | 'remove' | 'silence';
const load = () => import('./run.ts');
const run = (verb: Verb) => (word: string, options: AlertOptions) =>
  runAndExit(async () => (await load())[verb](word, options));

export function addAlertCommands(program: Command): void {
  const alert = program.command('alert').description("send the swarm's problems to people");
  daemonCommand(alert, 'add <NAME>', 'add a target')
    .requiredOption('--secret <NAME>', 'secret with the URL of the target')
    .addOption(new Option('--type <TYPE>', 'default: as the URL suggests').choices(targetTypes))
    .action(run('add'));
  daemonCommand(alert, 'test <NAME>', 'send a test message to a target').action(run('test'));
  daemonCommand(alert, 'ls', 'list targets and open alerts')
    .addOption(formatOption())
    .action((options: AlertOptions) => runAndExit(async () => (await load()).list(options)));
  daemonCommand(
    alert,
    'silence <DURATION>',
    'send no new alerts for a time such as 2h; 0s ends the silence',
  ).action(run('silence'));
  daemonCommand(alert, 'rm <NAME>', 'remove a target').action(run('remove'));
}
