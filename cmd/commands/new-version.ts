import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { type DependencyKind, dependencyKinds } from '../../domain/model/dependency.ts';
import { askDaemonJson } from '../client/ask-daemon.ts';
import { hostFlag } from '../client/host.ts';
import { reporting } from '../reporting.ts';

interface Options {
  readonly host?: string;
  readonly roll: boolean;
}

export function addNewVersionCommands(program: Command): void {
  for (const kind of dependencyKinds)
    program
      .command(kind)
      .description(`update ${kind}s in place`)
      .command('update <NAME> <FILE|->')
      .description(
        `replace the content of a ${kind}, and update the services that use it; - reads standard input`,
      )
      .option(...hostFlag)
      .option(
        '--no-roll',
        'leave the services as they are; the same command without this updates them',
      )
      .action((name: string, file: string, options: Options) =>
        reporting(() => update(kind, name, file, options)),
      );
}

async function update(
  kind: DependencyKind,
  Name: string,
  file: string,
  { host, roll }: Options,
): Promise<string> {
  const Data = readFileSync(file === '-' ? 0 : file).toString('base64');
  const path = `/natswarm/renew/${kind}${roll ? '' : '?noRoll=1'}`;
  const body = { Name, Labels: {}, Data };
  const { Services } = await askDaemonJson<{ readonly Services: readonly string[] }>(
    host,
    path,
    'POST',
    body,
  );
  if (Services.length === 0) return `${Name} is up to date; no service is updated.`;
  return `${Name} is up to date; services that are being updated: ${Services.join(', ')}
docker service ps shows their progress; docker service rollback restores the previous version.`;
}
