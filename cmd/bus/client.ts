import { resolve } from 'node:path';
import type { Command } from 'commander';
import { Client, operationsAt } from '../../client/client.ts';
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
    .command('create <NAME> <PATH>')
    .description('create a bus client and write its credentials to the directory PATH')
    .requiredOption(
      '--allow <PERMISSION...>',
      `${validPermissionsText}. Permission to change any service’s spec is equivalent to root on every node`,
    )
    .option('--ssh', 'create an SSH key in the file PATH instead, for view:STACK and ship:STACK')
    .option(...hostFlag)
    .option(...replaceFlag)
    .action((name: string, path: string, options: CreateOptions) =>
      runAndExit(async () =>
        options.ssh
          ? (await import('../key/authorize.ts')).createKey(name, resolve(path), options)
          : (await import('./credentials.ts')).create(name, resolve(path), options),
      ),
    );
  daemonCommand(
    client,
    'authorize',
    'authorize all SSH keys on all managers, such as a new one',
  ).action(({ host }: HostOption) =>
    runAndExit(async () => (await import('../key/authorize.ts')).authorizeKeys(host)),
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
  daemonCommand(
    client,
    'rm <NAME>',
    'remove a client and revoke its certificate or SSH key',
  ).action((name: string, { host }: HostOption) => runAndExit(() => remove(host, name)));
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

async function remove(host: string | undefined, name: string): Promise<string> {
  const client = await Client.at(host);
  const all = await client.call('client.list', {});
  const isKey = all.some(
    ({ ID, Spec }) => Spec.PublicKey && (Spec.Name === name || ID.startsWith(name)),
  );
  await (await import('../key/authorize.ts')).removeClient(client, name, isKey);
  return name;
}

async function list(host: string | undefined, format: string | undefined): Promise<string> {
  const clients = await operationsAt(host)('client.list', {});
  if (format === 'json') return JSON.stringify(clients);
  const rows = clients.map(({ ID, CreatedAt, Spec }) => [
    Spec.Name,
    ID,
    CreatedAt.slice(0, 10),
    Spec.Allow.join(' ') + (Spec.PublicKey ? ' (SSH key)' : ''),
  ]);
  return columns([['NAME', 'ID', 'CREATED', 'ALLOWED'], ...rows], '   ').join('\n');
}
