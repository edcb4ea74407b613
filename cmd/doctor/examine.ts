import { join } from 'node:path';
import { Command } from 'commander';
import type { TreeOfNode } from '../../api/routes/tree.ts';
import type { ApiInfo } from '../../api/view/info.ts';
import { getJsonOfAnyVersion } from '../../client/client.ts';
import { errorText } from '../../domain/common/errors.ts';
import { reasonByText } from '../../domain/common/fault-reasons.ts';
import { findHost } from '../../client/daemon-request.ts';
import { addDaemonOptions, type Config, readConfig } from '../../daemon/config.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { skewChecks } from './clocks.ts';
import { engineSettingFindings } from './engine-settings.ts';
import { renderFindings, unchecked } from './finding.ts';
import { machineFindings } from './machine.ts';
import { managerChecks, networkChecks } from './other-nodes.ts';
import { type PeerChecks, peerFindings } from './peers.ts';
import { programFindings } from './programs.ts';
import { removalFinding } from './removal.ts';
import { engineRunc, localRunc, runcFinding } from './runc.ts';
import { swarmFindings } from './swarm.ts';

export interface DoctorOptions {
  readonly host?: string;
  readonly stateDir: string;
  readonly runDir: string;
  readonly json?: boolean;
}

/** Runs `natswarm doctor` on this machine and returns the report. Sets exit code 1 if a check fails. */
export async function examine({ host, stateDir, runDir, json }: DoctorOptions): Promise<string> {
  // The PATH of non-root users lacks the network tools.
  process.env['PATH'] += ':/usr/local/sbin:/usr/sbin:/sbin';
  const findings: Finding[] = [];
  const info = await getJsonOfAnyVersion<ApiInfo>(host, '/info').catch((error: unknown) => {
    findings.push(unreachableFinding(errorText(error)));
  });
  const tablesDir = join(runDir, 'network', 'tables');
  if (info !== undefined) {
    const engineFindings = await engineSettingFindings(host, info, tablesDir).catch(
      (error: unknown) => [unchecked('engine-settings', 'engine settings')(error)],
    );
    findings.push(...daemonFindings(info), ...engineFindings);
  }
  // The checks of other nodes are collected by node, and turned into findings at the end.
  const peers: PeerChecks[] = [];
  if (info?.Swarm.ControlAvailable === true) {
    const swarm = findHost(host).then(swarmFindings).catch(unchecked('swarm', 'swarm'));
    try {
      const trees = await getJsonOfAnyVersion<TreeOfNode[]>(host, '/natswarm/tree?cluster=1');
      peers.push(...skewChecks(trees, info.Swarm.NodeID));
    } catch (error) {
      findings.push(unchecked('clock', 'clocks')(error));
    }
    findings.push(...[await swarm].flat());
  }
  const isWorker = info?.Swarm.LocalNodeState === 'active' && !info.Swarm.ControlAvailable;
  const settings = daemonSettings();
  findings.push(
    ...(await programFindings(info?.ServerVersion, settings.natsServer, isWorker)),
    runcFinding(await (info === undefined ? localRunc() : engineRunc(host))),
    ...(await machineFindings(stateDir, isWorker)),
  );
  const { NodeID = '', NodeAddr = '', RemoteManagers = [] } = info?.Swarm ?? {};
  const managers = (RemoteManagers ?? []).filter(({ Addr }) => !Addr.startsWith(`${NodeAddr}:`));
  const [removal, managerResults, networks] = await Promise.all([
    removalFinding(
      host,
      stateDir,
      managers.map(({ Addr }) => Addr),
    ),
    Promise.all(managers.map((manager) => managerChecks(manager, isWorker))),
    networkChecks(NodeID, tablesDir, settings.imagePort).catch((error: unknown) => ({
      findings: [unchecked('other-nodes', 'other nodes')(error)],
      peers: [],
    })),
  ]);
  peers.push(...managerResults, ...networks.peers);
  // the other nodes drop the traffic of a removed node, which would look like a firewall
  findings.push(...networks.findings, ...(removal ? [removal] : peerFindings(peers)));
  if (findings.some(({ verdict }) => verdict === 'bad')) process.exitCode = 1;
  return json === true ? JSON.stringify(findings) : renderFindings(findings);
}

/** Returns the settings that a daemon on this machine gets from the environment and the configuration file. */
const daemonSettings = (): Config =>
  readConfig(addDaemonOptions(new Command()).parse([], { from: 'user' }));

const unreachableFinding = (said: string): Finding => ({
  id: 'daemon',
  of: 'daemon',
  verdict: 'bad',
  said,
  todo: said.includes('permission denied')
    ? 'run this as root, or as a member of the group docker'
    : 'start natswarm daemon, or specify its socket with --host',
});

const leaderlessToDo =
  'run natswarm doctor on each manager: one whose disk is read-only, full or slow counts as offline';

function daemonFindings({
  ServerVersion = '',
  LiveRestoreEnabled,
  Swarm,
}: ApiInfo): readonly Finding[] {
  const { LocalNodeState: state, Error: swarmError, NetworkError: said } = Swarm;
  const engine = `Docker Engine ${ServerVersion}`;
  return [
    swarmError === ''
      ? { id: 'daemon', of: 'daemon', verdict: 'ok', said: `responding; swarm: ${state}` }
      : {
          id: 'daemon',
          of: 'daemon',
          verdict: 'bad',
          said: swarmError,
          ...(reasonByText(swarmError) === 'no-leader' && { todo: leaderlessToDo }),
        },
    LiveRestoreEnabled === true
      ? { id: 'engine', of: 'engine', verdict: 'ok', said: engine }
      : {
          id: 'engine',
          of: 'engine',
          verdict: 'warning',
          said: `${engine}; restarting it stops its containers`,
          todo: 'set "live-restore": true in /etc/docker/daemon.json; natswarm supports it',
        },
    ...(said ? [{ id: 'network-setup', of: 'network setup', verdict: 'bad', said } as const] : []),
  ];
}
