import { Command } from 'commander';
import { addDaemonOptions, type Config, readConfig } from '../../daemon/config.ts';
import { version } from '../../daemon/version.ts';
import { userMessage } from '../../client/user-message.ts';

/** The program `natswarm` with its first command, the daemon. */
export function programWithDaemon(run: (config: Config) => Promise<void>): Command {
  const program = new Command('natswarm')
    .description('A replacement for Docker Swarm mode. Use it with the docker CLI.')
    .version(version)
    .showHelpAfterError('(see `natswarm --help`)');
  addDaemonOptions(program.command('daemon').description('run the natswarm daemon on this host'))
    .addHelpText(
      'after',
      '\nFlags override environment variables, which override the configuration file.\nTo create a swarm, run: docker -H unix:///run/natswarm.sock swarm init',
    )
    .action(async (_options, command: Command) => {
      let config: Config;
      try {
        config = readConfig(command);
      } catch (error) {
        return command.error(`natswarm: ${userMessage(error)}`);
      }
      await run(config);
    });
  return program;
}
