// Runs the checks of `natswarm doctor`, in this order: the daemon and its engine, the swarm (on a manager), this machine's programs,
// kernel and disk, and the connections to other nodes. The daemon may be down: the checks that need its `/info` are then skipped.
// Each check yields a `Finding`: `of` is what was checked, `said` is the message, and `todo` is the remedy.
// `unchecked(id, of)` returns an error handler that yields a "could not be checked" finding.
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
import { keyFindings } from './keys.ts';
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
    return undefined;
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
    const keys = findHost(host).then(keyFindings).catch(unchecked('ssh-keys', 'SSH keys'));
    try {
      const trees = await getJsonOfAnyVersion<TreeOfNode[]>(host, '/natswarm/tree?cluster=1');
      peers.push(...skewChecks(trees, info.Swarm.NodeID));
    } catch (error) {
      findings.push(unchecked('clock', 'clocks')(error));
    }
    findings.push(...[await swarm, await keys].flat());
  }
  const isWorker = info?.Swarm.LocalNodeState === 'active' && !info.Swarm.ControlAvailable;
  const settings = daemonSettings();
  findings.push(
    ...(await programFindings(info?.ServerVersion, settings.natsServer, isWorker)),
    runcFinding(await (info === undefined ? localRunc() : engineRunc(host))),
    ...(await machineFindings(stateDir, isWorker)),
  );
  const { NodeID = '' } = info?.Swarm ?? {};
  const managers = otherManagers(info);
  const managerAddrs = managers.map(({ Addr }) => Addr);
  const [removal, managerResults, networks] = await Promise.all([
    removalFinding(host, stateDir, managerAddrs),
    Promise.all(managers.map((manager) => managerChecks(manager, isWorker))),
    networkChecks(NodeID, tablesDir, settings.imagePort).catch((error: unknown) => ({
      findings: [unchecked('other-nodes', 'other nodes')(error)],
      peers: [],
    })),
  ]);
  peers.push(...managerResults, ...networks.peers);
  findings.push(...networks.findings);
  // The other nodes drop the traffic of a removed node. That would look like a firewall, so the findings about them are left out.
  if (removal) findings.push(removal);
  else findings.push(...peerFindings(peers));
  if (findings.some(({ verdict }) => verdict === 'bad')) process.exitCode = 1;
  return json === true ? JSON.stringify(findings) : renderFindings(findings);
}

/** Returns the managers that this node knows, except itself. */
function otherManagers(info: ApiInfo | undefined): NonNullable<ApiInfo['Swarm']['RemoteManagers']> {
  const { NodeAddr = '', RemoteManagers } = info?.Swarm ?? {};
  return (RemoteManagers ?? []).filter(({ Addr }) => !Addr.startsWith(`${NodeAddr}:`));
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

/** Rates what the daemon's `/info` reports about the swarm, the engine and the network setup. */
function daemonFindings(info: ApiInfo): readonly Finding[] {
  const findings = [swarmStateFinding(info), liveRestoreFinding(info)];
  const said = info.Swarm.NetworkError;
  if (said) findings.push({ id: 'network-setup', of: 'network setup', verdict: 'bad', said });
  return findings;
}

function swarmStateFinding({ Swarm }: ApiInfo): Finding {
  const check = { id: 'daemon', of: 'daemon' };
  const { LocalNodeState: state, Error: swarmError } = Swarm;
  if (swarmError === '') return { ...check, verdict: 'ok', said: `responding; swarm: ${state}` };
  const failure: Finding = { ...check, verdict: 'bad', said: swarmError };
  return reasonByText(swarmError) === 'no-leader' ? { ...failure, todo: leaderlessToDo } : failure;
}

function liveRestoreFinding({ ServerVersion = '', LiveRestoreEnabled }: ApiInfo): Finding {
  const check = { id: 'engine', of: 'engine' };
  const engine = `Docker Engine ${ServerVersion}`;
  if (LiveRestoreEnabled === true) return { ...check, verdict: 'ok', said: engine };
  return {
    ...check,
    verdict: 'warning',
    said: `${engine}; restarting it stops its containers`,
    todo: 'set "live-restore": true in /etc/docker/daemon.json; natswarm supports it',
  };
}
