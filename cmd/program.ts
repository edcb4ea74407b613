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
import { addSwarmLabelCommand } from './commands/swarm-label.ts';
import { addTreeCommand } from './commands/tree.ts';
import { programWithDaemon } from './daemon/command.ts';
import { addDashboardCommand } from './dashboard/command.ts';
import { addDeployCommand } from './compose/command.ts';
import { addDoctorCommand } from './doctor/command.ts';
import { addHoldSocketCommand } from './install/hold-socket.ts';
import { addInstallCommand } from './install/install.ts';
import { addUninstallCommand } from './install/uninstall.ts';
import { addMigrateCommand } from './migrate/command.ts';
import { addPlanCommand } from './plan/command.ts';
import { addTopCommand } from './top/command.ts';
import { addVolumeCommands } from './volume/command.ts';

/** The command line. `addCommands` adds all but the daemon. */
export const program = programWithDaemon(async () => {
  const { daemonProgram } = await import('./daemon/program.ts');
  await daemonProgram.parseAsync();
});

/** What a command needs is loaded when it runs: its definition is enough for `--help` and the shell's completion. */
export function addCommands(): void {
  addApiCertificatesCommand(program);
  addBackupCommands(program);
  addFollowCommand(program);
  addTreeCommand(program);
  addImageCommands(program);
  addVolumeCommands(program);
  addRebalanceCommand(program);
  addDoctorCommand(program);
  addDashboardCommand(program);
  addTopCommand(program);

  addNewVersionCommands(program);
  addSwarmLabelCommand(program);
  addClientCommands(program);
  addBusCommands(program);
  addEventsCommand(program);
  addAuditCommand(program);
  addPlanCommand(program);
  addDeployCommand(program);
  addPortForwardCommand(program);
  addMigrateCommand(program);
  addInstallCommand(program);
  addHoldSocketCommand(program);
  addUninstallCommand(program);
}
