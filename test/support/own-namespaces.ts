import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { run, type RunProgram } from '../../netplane/run.ts';

export interface OwnNamespaces {
  /** Of a process in them. */
  readonly pid: number | undefined;
  readonly run: RunProgram;
  end(): Promise<void>;
}

/**
 * New network and mount namespaces without a name. They also end if the test's process does.
 * @param setup a shell command that runs in them first
 */
export async function ownNamespaces(setup = 'true'): Promise<OwnNamespaces> {
  const kinds = ['--net', '--mount'];
  const holder = spawn('unshare', [...kinds, 'sh', '-c', `${setup} && echo && exec cat`]);
  await once(holder.stdout, 'data');
  return {
    pid: holder.pid,
    run: (command) => run(['nsenter', `--target=${holder.pid}`, ...kinds, ...command]),
    end: async () => {
      holder.stdin.end();
      await once(holder, 'close');
    },
  };
}
