import type { Command } from 'commander';
import { Client } from '../../client/client.ts';
import { daemonCommand } from '../../client/host.ts';
import { runAndExit } from '../reporting.ts';
import { addSwarmLabelCommand } from './swarm-label.ts';

interface EncryptOptions {
  readonly host?: string;
  readonly off?: boolean;
}

export function addSwarmCommands(program: Command): void {
  const swarm = program.command('swarm').description("manage the swarm's encryption and labels");
  daemonCommand(swarm, 'encrypt', 'encrypt all overlay traffic between nodes with WireGuard')
    .option('--off', 'encrypt only networks with the option "encrypted" again')
    .action(({ host, off = false }: EncryptOptions) =>
      runAndExit(async () => {
        const { switchEncryption } = await import('../../workflows/node/encryption.ts');
        return switchEncryption((await Client.at(host)).call, off);
      }),
    );
  addSwarmLabelCommand(swarm);
}
