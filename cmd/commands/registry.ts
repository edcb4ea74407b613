import { text } from 'node:stream/consumers';
import type { Command } from 'commander';
import { operationsAt } from '../../client/client.ts';
import { daemonCommand } from '../../client/host.ts';
import { columns } from '../../lib/columns.ts';
import { readPassword } from '../../client/confirm.ts';
import { formatOption } from '../docker-compat.ts';
import { runAndExit } from '../reporting.ts';

interface Options {
  readonly host?: string;
  readonly username: string;
  readonly passwordStdin?: boolean;
  readonly format?: string;
}

const server = ['[REGISTRY]', 'the registry’s host', 'docker.io'] as const;

export function addRegistryCommands(program: Command): void {
  const registry = program
    .command('registry')
    .description('manage the swarm’s registry credentials');
  daemonCommand(registry, 'login', 'store or replace the credential that all nodes pull with')
    .argument(...server)
    .requiredOption('-u, --username <NAME>', 'username')
    .option('--password-stdin', 'read the password or token from standard input')
    .action((id: string, { host, username, passwordStdin }: Options) =>
      runAndExit(async () => {
        const password = passwordStdin
          ? (await text(process.stdin)).replace(/\r?\n$/, '')
          : await promptPassword();
        if (password === '') throw new Error('the password is empty');
        process.stderr.write('Verifying the credential\n');
        const { ID } = await operationsAt(host)('registry.login', { id, username, password });
        return `All nodes now pull from ${ID} as ${username}.`;
      }),
    );
  daemonCommand(registry, 'ls', 'list the registries that have a credential')
    .addOption(formatOption())
    .action(({ host, format }: Options) =>
      runAndExit(async () => {
        const all = await operationsAt(host)('registry.list', {});
        const rows = all.map(({ ID, Username, UpdatedAt }) => [
          ID,
          Username,
          UpdatedAt.slice(0, 10),
        ]);
        return format === 'json'
          ? JSON.stringify(all)
          : columns([['REGISTRY', 'USERNAME', 'UPDATED'], ...rows]).join('\n');
      }),
    );
  daemonCommand(registry, 'logout', 'remove the credential for a registry')
    .argument(...server)
    .action((id: string, { host }: Options) =>
      runAndExit(async () => {
        const { ID } = await operationsAt(host)('registry.logout', { id });
        return `Removed the credential for ${ID}.`;
      }),
    );
}

async function promptPassword(): Promise<string> {
  if (!process.stdin.isTTY) throw new Error('without a terminal, use --password-stdin');
  return readPassword('Password: ');
}
