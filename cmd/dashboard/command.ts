import type { Command } from 'commander';
import { hostFlag } from '../../client/host.ts';
import { port, refused, repeatable } from '../../daemon/option-values.ts';
import type { DashboardFlags, ListenAddress } from './run.ts';
import { userMessage } from '../../client/user-message.ts';

/** Default address; another port is used if it is taken. */
const defaultAddress: ListenAddress = { address: '127.0.0.1', port: 7950 };

export function addDashboardCommand(program: Command): void {
  program
    .command('dashboard')
    .description('open the web dashboard (manager only)')
    .option('--write', 'allow changes to services and nodes (default: read-only)')
    .option('--no-logs', 'hide logs and error messages, which may contain secrets')
    .option(
      '--port <PORT>',
      `port to listen on (default: ${defaultAddress.port}, or a free one)`,
      port,
    )
    .option(
      '--listen <ADDRESS:PORT>',
      'address to listen on; non-loopback addresses require --tls-dir',
      parseListenAddress,
    )
    .option(
      '--tls-dir <DIR>',
      'directory containing cert.pem and key.pem (see `natswarm api-certificates`)',
    )
    .option(
      '--name <NAME>',
      'public host name when behind a reverse proxy (repeatable)',
      repeatable,
      [],
    )
    .option(
      '--token-file <FILE>',
      'file that stores the access token, to keep the URL stable across restarts',
    )
    .option(...hostFlag)
    .addHelpText('after', '\nFrom another machine: natswarm dashboard --host ssh://USER@MANAGER')
    .action(async (options: DashboardFlags) => {
      try {
        const { runDashboard } = await import('./run.ts');
        await runDashboard(options, defaultAddress);
      } catch (error) {
        program.error(`natswarm: ${userMessage(error)}`);
      }
    });
}

function parseListenAddress(text: string): ListenAddress {
  const [, address, number] = /^(\[.+\]|[^:]+):(\d{1,5})$/.exec(text) ?? [];
  if (address === undefined || number === undefined) throw refused('ADDRESS:PORT', text);
  return { address: address.replace(/[[\]]/g, ''), port: port(number) };
}
