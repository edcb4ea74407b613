import { Command } from 'commander';
import { addDaemonOptions, type Config, readConfig } from '../../daemon/config.ts';
import { version } from '../../daemon/version.ts';

/** The program `natswarm` with its first command, the daemon. */
export function programWithDaemon(run: (config: Config) => Promise<void>): Command {
  const program = new Command('natswarm')
    .description('A replacement for Docker Swarm mode. Use it with the docker CLI.')
    .version(version)
    .showHelpAfterError('(see `natswarm --help`)');
  addDaemonOptions(
    program
      .command('daemon')
      .description('serve the Docker API with swarm mode in front of this host’s Docker Engine'),
  )
    .addHelpText(
      'after',
      '\nEvery setting can be given as a flag, as its environment variable or in the file; the first of these wins.\n' +
        'Then: docker -H unix:///run/natswarm.sock swarm init',
    )
    .action(async (_options, command: Command) => {
      let config: Config;
      try {
        config = readConfig(command);
      } catch (error) {
        return command.error(`natswarm: ${(error as Error).message}`);
      }
      await run(config);
    });
  return program;
}
