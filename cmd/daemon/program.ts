import { programWithDaemon } from './command.ts';
import { runDaemon } from '../../daemon/daemon.ts';
import { organizeHelp } from '../help.ts';

export const daemonProgram = programWithDaemon(runDaemon);
organizeHelp(daemonProgram);
