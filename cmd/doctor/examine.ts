import { join } from 'node:path';
import { Command } from 'commander';
import type { ApiInfo } from '../../api/view/info.ts';
import { errorText } from '../../domain/errors.ts';
import { askDaemonJson, findHost } from '../client/ask-daemon.ts';
import { addDaemonOptions, type Config, readConfig } from '../../daemon/config.ts';
import { type Finding, renderFindings } from './finding.ts';
import { machineFindings } from './machine.ts';
import { managerFindings, nodeFindings } from './others.ts';
import { programFindings } from './programs.ts';
import { swarmFindings } from './swarm.ts';

export interface DoctorOptions {
  readonly host?: string;
  readonly stateDir: string;
  readonly runDir: string;
  readonly json?: boolean;
}

/** `natswarm doctor`. */
export async function examine({ host, stateDir, runDir, json }: DoctorOptions): Promise<string> {
  const findings: Finding[] = [];
  const info = await askDaemonJson<ApiInfo>(host, '/info', 'GET').catch((error: unknown) => {
    findings.push(away(errorText(error)));
  });
  if (info !== undefined) findings.push(...daemonFindings(info));
  if (info?.Swarm.ControlAvailable === true)
    findings.push(...(await findHost(host).then(swarmFindings).catch(unknownSwarm)));
  const isWorker = info?.Swarm.LocalNodeState === 'active' && !info.Swarm.ControlAvailable;
  const settings = daemonSettings();
  findings.push(
    ...(await programFindings(info?.ServerVersion, settings.natsServer, isWorker)),
    ...(await machineFindings(stateDir)),
  );
  const { NodeID = '', NodeAddr = '', RemoteManagers = [] } = info?.Swarm ?? {};
  const managers = (RemoteManagers ?? []).map(({ Addr }) => Addr);
  findings.push(
    ...(await managerFindings(managers.filter((addr) => !addr.startsWith(`${NodeAddr}:`)))),
    ...(await nodeFindings(NodeID, join(runDir, 'network', 'tables'), settings.imagePort)),
  );
  if (findings.some(({ verdict }) => verdict === 'bad')) process.exitCode = 1;
  return json === true ? JSON.stringify(findings) : renderFindings(findings);
}

/** As a daemon on this machine has them. */
const daemonSettings = (): Config =>
  readConfig(addDaemonOptions(new Command()).parse([], { from: 'user' }));

const unknownSwarm = (error: unknown): readonly Finding[] => [
  { of: 'swarm', verdict: 'unknown', said: errorText(error) },
];

const away = (said: string): Finding => ({
  of: 'daemon',
  verdict: 'bad',
  said,
  todo: 'start natswarm daemon, or name its socket with --host',
});

function daemonFindings({
  ServerVersion = '',
  LiveRestoreEnabled,
  Swarm,
}: ApiInfo): readonly Finding[] {
  const { LocalNodeState: state, Error: complaint } = Swarm;
  const engine = `Docker Engine ${ServerVersion}`;
  return [
    complaint === ''
      ? { of: 'daemon', verdict: 'ok', said: `answers; swarm: ${state}` }
      : { of: 'daemon', verdict: 'bad', said: complaint },
    LiveRestoreEnabled === true
      ? { of: 'engine', verdict: 'ok', said: engine }
      : {
          of: 'engine',
          verdict: 'warning',
          said: `${engine}; its containers end when it is restarted`,
          todo: 'put "live-restore": true into /etc/docker/daemon.json, which natswarm allows',
        },
  ];
}
