import { programWithDaemon } from './command.ts';
import { runDaemon } from '../../daemon/daemon.ts';

export const daemonProgram = programWithDaemon(runDaemon);
