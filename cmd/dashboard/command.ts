import type { Command } from 'commander';
import { errorText } from '../../domain/errors.ts';
import { hostFlag } from '../client/host.ts';
import { port, refused, repeatable } from '../../daemon/option-values.ts';
import type { DashboardFlags, PagePlace } from './run.ts';

/** Default address; another port is used if it is taken. */
const usual: PagePlace = { address: '127.0.0.1', port: 7950 };

export function addDashboardCommand(program: Command): void {
  program
    .command('dashboard')
    .description('open a live page of the swarm in the browser; run on a manager')
    .option('--write', 'allow the page to change services and nodes; by default it is read-only')
    .option('--no-logs', 'leave out logs and error texts, which may contain secrets')
    .option('--port <PORT>', `port on this machine (default: ${usual.port}, or a free one)`, port)
    .option(
      '--listen <ADDRESS:PORT>',
      'where to serve the page; for other machines it needs --tls-dir',
      place,
    )
    .option('--tls-dir <DIR>', 'cert.pem and key.pem of the page (see `natswarm api-certificates`)')
    .option(
      '--name <NAME>',
      'name by which browsers reach the page through a proxy (repeatable)',
      repeatable,
      [],
    )
    .option('--token-file <FILE>', 'file that stores the token, so that the address stays the same')
    .option(...hostFlag)
    .addHelpText(
      'after',
      `\nFrom another machine: ssh -L ${usual.port}:${usual.address}:${usual.port} MANAGER natswarm dashboard`,
    )
    .action(async (options: DashboardFlags) => {
      try {
        const { runDashboard } = await import('./run.ts');
        await runDashboard(options, usual);
      } catch (error) {
        program.error(`natswarm: ${errorText(error)}`);
      }
    });
}

function place(text: string): PagePlace {
  const [, address, number] = /^(\[.+\]|[^:]+):(\d{1,5})$/.exec(text) ?? [];
  if (address === undefined || number === undefined) throw refused('ADDRESS:PORT', text);
  return { address: address.replace(/[[\]]/g, ''), port: port(number) };
}
