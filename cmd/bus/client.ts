import { resolve } from 'node:path';
import type { Command } from 'commander';
import { rightsThereAre } from '../../domain/clients/rights.ts';
import { askDaemon, askDaemonJson } from '../client/ask-daemon.ts';
import { columns } from '../columns.ts';
import { hostFlag } from '../client/host.ts';
import { replaceFlag } from '../new-file.ts';
import { reporting } from '../reporting.ts';
import type { CreateOptions } from './credentials.ts';

interface ClientShown {
  readonly ID: string;
  readonly CreatedAt: string;
  readonly Spec: { readonly Name: string; readonly Allow: readonly string[] };
}

interface HostOption {
  readonly host?: string;
}

/** `natswarm client …`: access to the bus. */
export function addClientCommands(program: Command): void {
  const client = program.command('client').description('programs that use the swarm over its bus');
  client
    .command('create <NAME> <DIR>')
    .description('create credentials for a program, and write them to DIR')
    .requiredOption('--allow <RIGHT...>', rightsThereAre)
    .option(...hostFlag)
    .option(...replaceFlag)
    .action((name: string, dir: string, options: CreateOptions) =>
      reporting(async () => (await import('./credentials.ts')).create(name, resolve(dir), options)),
    );
  client
    .command('renew <DIR>')
    .description('renew the certificate of the client in DIR; it is valid as long as a node’s')
    .option(...hostFlag)
    .action((dir: string, { host }: HostOption) =>
      reporting(async () => (await import('./credentials.ts')).renew(resolve(dir), host)),
    );
  client
    .command('check <DIR>')
    .description('check whether the client in DIR can use the swarm; exits with 1 if it cannot')
    .action((dir: string) =>
      reporting(async () => (await import('./credentials.ts')).check(resolve(dir))),
    );
  client
    .command('ls')
    .description('list clients and their rights')
    .option(...hostFlag)
    .action(({ host }: HostOption) => reporting(() => list(host)));
  client
    .command('inspect <NAME>')
    .description('show the rights of a client, and the events it receives')
    .option(...hostFlag)
    .action((name: string, { host }: HostOption) =>
      reporting(async () => {
        const path = `/natswarm/clients/${encodeURIComponent(name)}`;
        return JSON.stringify([await askDaemonJson(host, path, 'GET')], undefined, 4);
      }),
    );
  client
    .command('rm <NAME>')
    .description('remove a client and revoke its certificate')
    .option(...hostFlag)
    .action((name: string, { host }: HostOption) =>
      reporting(async () => {
        await askDaemon(host, `/natswarm/clients/${encodeURIComponent(name)}`, 'DELETE');
        return name;
      }),
    );
}

async function list(host: string | undefined): Promise<string> {
  const clients = await askDaemonJson<readonly ClientShown[]>(host, '/natswarm/clients', 'GET');
  const rows = clients.map(({ ID, CreatedAt, Spec }) => [
    Spec.Name,
    ID,
    CreatedAt.slice(0, 10),
    Spec.Allow.join(' '),
  ]);
  return columns([['NAME', 'ID', 'CREATED', 'ALLOWED'], ...rows], '   ').join('\n');
}
