import { resolve } from 'node:path';
import type { Command } from 'commander';
import { operationsAt } from '../../client/client.ts';
import { validPermissionsText } from '../../domain/interface/clients/permissions.ts';
import { columns } from '../../lib/columns.ts';
import { daemonCommand, hostFlag } from '../../client/host.ts';
import { replaceFlag } from '../../client/new-file.ts';
import { runAndExit } from '../reporting.ts';
import type { CreateOptions } from './credentials.ts';
import { formatOption } from '../docker-compat.ts';

interface HostOption {
  readonly host?: string;
}

/** Adds `natswarm client …`, which manages bus clients: external programs with their own certificate and permissions. */
export function addClientCommands(program: Command): void {
  const client = program.command('client').description('manage bus clients and their permissions');
  client
    .command('create <NAME> <DIR>')
    .description('create a bus client and write its credentials to DIR')
    .requiredOption(
      '--allow <PERMISSION...>',
      `${validPermissionsText}. Permission to change any service’s spec is equivalent to root on every node`,
    )
    .option(...hostFlag)
    .option(...replaceFlag)
    .action((name: string, dir: string, options: CreateOptions) =>
      runAndExit(async () =>
        (await import('./credentials.ts')).create(name, resolve(dir), options),
      ),
    );
  daemonCommand(
    client,
    'renew <DIR>',
    'renew the client certificate in DIR, for the same validity period as node certificates',
  ).action((dir: string, { host }: HostOption) =>
    runAndExit(async () => (await import('./credentials.ts')).renew(resolve(dir), host)),
  );
  client
    .command('check <DIR>')
    .description('test the connection with the credentials in DIR; exit code 1 on failure')
    .action((dir: string) =>
      runAndExit(async () => (await import('./credentials.ts')).check(resolve(dir))),
    );
  daemonCommand(client, 'ls', 'list bus clients and their permissions')
    .addOption(formatOption())
    .action(({ host, format }: HostOption & { readonly format?: string }) =>
      runAndExit(() => list(host, format)),
    );
  daemonCommand(
    client,
    'inspect <NAME>',
    'show a client’s permissions, the events it receives, and its consumers with their holders and lag',
  ).action((name: string, { host }: HostOption) =>
    runAndExit(async () => {
      const found = await operationsAt(host)('client.get', { id: name });
      return JSON.stringify([found], undefined, 4);
    }),
  );
  daemonCommand(client, 'rm <NAME>', 'remove a client and revoke its certificate').action(
    (name: string, { host }: HostOption) =>
      runAndExit(async () => {
        await operationsAt(host)('client.remove', { id: name });
        return name;
      }),
  );
  daemonCommand(
    client,
    'rm-consumer <NAME> <CONSUMER>',
    'remove a consumer of a client, and its position',
  ).action((id: string, name: string, { host }: HostOption) =>
    runAndExit(async () => {
      await operationsAt(host)('client.forget', { id, name });
      return name;
    }),
  );
}

async function list(host: string | undefined, format: string | undefined): Promise<string> {
  const clients = await operationsAt(host)('client.list', {});
  if (format === 'json') return JSON.stringify(clients);
  const rows = clients.map(({ ID, CreatedAt, Spec }) => [
    Spec.Name,
    ID,
    CreatedAt.slice(0, 10),
    Spec.Allow.join(' '),
  ]);
  return columns([['NAME', 'ID', 'CREATED', 'ALLOWED'], ...rows], '   ').join('\n');
}
