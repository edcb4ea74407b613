import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { operationsAt } from '../../client/client.ts';
import { type DependencyKind, dependencyKinds } from '../../domain/model/dependency.ts';
import { hostFlag } from '../../client/host.ts';
import { runAndExit } from '../reporting.ts';

interface Options {
  readonly host?: string;
  readonly roll: boolean;
}

/** Adds `natswarm secret update` and `natswarm config update`. */
export function addNewVersionCommands(program: Command): void {
  for (const kind of dependencyKinds)
    program
      .command(kind)
      .description(`update ${kind}s in place`)
      .command('update <NAME> <FILE|->')
      .description(
        `replace a ${kind}’s content and update the services that use it; - reads standard input`,
      )
      .option(...hostFlag)
      .option(
        '--no-roll',
        `do not update services that use this ${kind}; rerun without this flag to update them`,
      )
      .addHelpText(
        'after',
        `
"docker service rollback" restores the previous content, which is kept until no
service can roll back to it. Unscheduled jobs are not updated, because an update
would run them.`,
      )
      .action((name: string, file: string, options: Options) =>
        runAndExit(() => update(kind, name, file, options)),
      );
}

async function update(
  kind: DependencyKind,
  Name: string,
  file: string,
  { host, roll }: Options,
): Promise<string> {
  const Data = readFileSync(file === '-' ? 0 : file).toString('base64');
  const request = { spec: { Name, Data }, noRoll: !roll };
  const { Services = [], Warnings = [] } = await operationsAt(host)(`${kind}.rotate`, request);
  for (const warning of Warnings) process.stderr.write(`Warning: ${warning}\n`);
  if (Services.length === 0) return `${Name} is up to date; no service is updated.`;
  return `${Name} is up to date; updating services: ${Services.join(', ')}
Run "docker service ps" to check progress, or "docker service rollback" to restore the previous version.`;
}
