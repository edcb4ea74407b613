import type { Command } from 'commander';
import { daemonCommand, type DaemonHost, hostFrom } from '../../client/host.ts';
import { isSsh } from '../../client/ssh-address.ts';
import { runAndExit } from '../reporting.ts';
import type { DoctorOptions } from './examine.ts';
import { examineRemote } from './remote.ts';

function hostOf({ host }: DoctorOptions): DaemonHost | undefined {
  try {
    return hostFrom(host);
  } catch {
    // The local examination hits the same error, and reports it as a finding.
    return undefined;
  }
}

export function addDoctorCommand(program: Command): void {
  daemonCommand(
    program,
    'doctor',
    'diagnose this node and suggest fixes; exit code 1 if a problem is found',
  )
    .option('--state-dir <DIR>', 'daemon state directory', '/var/lib/natswarm')
    .option('--run-dir <DIR>', 'daemon runtime directory', '/run/natswarm')
    .option('--json', 'print the findings as JSON')
    .action((options: DoctorOptions) =>
      runAndExit(async () => {
        const host = hostOf(options);
        if (host !== undefined && isSsh(host.url)) return examineRemote(host, options);
        return (await import('./examine.ts')).examine(options);
      }),
    );
}
