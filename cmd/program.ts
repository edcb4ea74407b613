import { addBackupCommands } from './backup/commands.ts';
import { addClientCommands } from './bus/client.ts';
import { addEventsCommand } from './bus/events.ts';
import { addBusCommands } from './bus/send-watch.ts';
import { addApiCertificatesCommand } from './commands/api-certificates.ts';
import { addAuditCommand } from './commands/audit.ts';
import { addFollowCommand } from './commands/follow.ts';
import { addImageCommands } from './commands/image.ts';
import { addNewVersionCommands } from './commands/new-version.ts';
import { addPortForwardCommand } from './commands/port-forward.ts';
import { addRebalanceCommand } from './commands/rebalance.ts';
import { addSwarmCommands } from './commands/swarm.ts';
import { addTreeCommand } from './commands/tree.ts';
import { programWithDaemon } from './daemon/command.ts';
import { addDashboardCommand } from './dashboard/command.ts';
import { addDeployCommand } from './compose/command.ts';
import { addDoctorCommand } from './doctor/command.ts';
import { addHoldSocketCommand } from './install/hold-socket.ts';
import { addInstallCommand } from './install/install.ts';
import { addUninstallCommand } from './install/uninstall.ts';
import { addLogsCommand } from './logs/command.ts';
import { addMigrateCommand } from './migrate/command.ts';
import { addNodeCommands } from './node/command.ts';
import { addReleaseCommands } from './release/command.ts';
import { addPlanCommand } from './plan/command.ts';
import { addProxyCommands } from './proxy/command.ts';
import { addAlertCommands } from './alert/command.ts';
import { addRecoveryCommands } from './recovery/command.ts';
import { addRegistryCommands } from './commands/registry.ts';
import { addRunCommand } from './run/command.ts';
import { addStackCommands } from './stack/command.ts';
import { addTopCommand } from './top/command.ts';
import { addVolumeCommands } from './volume/command.ts';
import { defaultHost } from '../client/host.ts';
import { addDockerOptions } from './docker-compat.ts';
import { organizeHelp } from './help.ts';

/** The command line. `addCommands` adds all but the daemon. */
export const program = programWithDaemon(async () => {
  const { daemonProgram } = await import('./daemon/program.ts');
  await daemonProgram.parseAsync();
});

/** Adds all commands but the daemon. Implementations load when a command runs; `--help` and shell completion need only definitions. */
export function addCommands(): void {
  addApiCertificatesCommand(program);
  addBackupCommands(program);
  addFollowCommand(program);
  addTreeCommand(program);
  addImageCommands(program);
  addVolumeCommands(program);
  addStackCommands(program);
  addRecoveryCommands(program);
  addAlertCommands(program);
  addProxyCommands(program);
  addRegistryCommands(program);
  addNodeCommands(program);
  addRebalanceCommand(program);
  addDoctorCommand(program);
  addDashboardCommand(program);
  addTopCommand(program);
  addLogsCommand(program);

  addNewVersionCommands(program);
  addSwarmCommands(program);
  addClientCommands(program);
  addBusCommands(program);
  addEventsCommand(program);
  addAuditCommand(program);
  addPlanCommand(program);
  addReleaseCommands(program);
  addDeployCommand(program);
  addPortForwardCommand(program);
  addRunCommand(program);
  addMigrateCommand(program);
  addInstallCommand(program);
  addHoldSocketCommand(program);
  addUninstallCommand(program);
  program
    .command('version')
    .description('show the natswarm version')
    .allowUnknownOption()
    .allowExcessArguments()
    .action(() => {
      process.stdout.write(`${program.version()}\n`);
    });
  addDockerOptions(program);
  organizeHelp(program);
  program
    .configureHelp({ subcommandTerm: (command) => command.name() })
    .commandsGroup('Other:')
    .helpCommand('help [COMMAND]', 'show help for a command')
    .addHelpText(
      'after',
      `
Use the docker CLI to manage services, stacks, nodes and networks.
Run "natswarm COMMAND --help" for options and an example.

Commands connect to the first of: -H/--host or --context, NATSWARM_HOST,
DOCKER_HOST (with DOCKER_TLS_VERIFY and DOCKER_CERT_PATH), the current Docker
context if natswarm serves it, and ${defaultHost}.`,
    );
}
