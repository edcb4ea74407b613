/**
 * Runs before systemd stops Docker Engine, and therefore after all units that depend on the engine. In a shutdown, it makes the engine
 * stop its containers. Only the engine can do that correctly: after `docker stop`, an `unless-stopped` container would not start at boot.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { ApiInfo } from '../../api/view/info.ts';
import { requestJson, engineHost } from '../../client/daemon-request.ts';
import { poll } from '../../client/wait.ts';
import { readExitRecord, writeExitRecord } from '../../daemon/exit-record.ts';
import { recordExits } from '../../domain/orchestration/sessions/interruption.ts';
import { errorText } from '../../domain/common/errors.ts';
import { filtered } from '../../domain/model/docker-api.ts';
import { dockerSocket } from '../../domain/spec/docker-socket.ts';
import { swarmLabels } from '../../engine/docker-config.ts';
import { failureOf, runProcess } from '../../lib/process.ts';
import { configPathIn } from '../socket/engine-place.ts';
import { withSetting } from '../socket/settings-file.ts';
import { engineSocket, type ServiceMachine } from '../socket/take-socket.ts';
import { type InspectedContainer, rememberSurvivors } from './survivors.ts';

const reloadLimitMs = 5_000;
const temporaryConfig = '/run/natswarm-engine-config.json';

type Get = <T>(path: string) => Promise<T>;
type ContainerList = readonly { readonly Id: string; readonly State: string }[];

/**
 * Prepares for the engine's stop. In a machine shutdown, it first signals the natswarm daemon and turns off `live-restore`. It then
 * records the containers that will outlive the engine if `live-restore` is still on, and otherwise the task containers' states.
 */
export async function beforeEngineStops(
  machine: ServiceMachine,
  enginePid: string,
  isShutdown: boolean,
): Promise<void> {
  const host = engineHost((await engineSocket(machine)) ?? dockerSocket);
  const get: Get = (path) => requestJson(host, { method: 'GET', path });
  if (isShutdown) {
    // SIGUSR2 makes the daemon end its session, so that other nodes send no more traffic here. If the daemon is not running, the command
    // fails harmlessly.
    await runProcess(['systemctl', 'kill', '--kill-who=main', '-s', 'USR2', 'natswarm.service']);
    await disableLiveRestore(machine, enginePid, get).catch((error: unknown) =>
      machine.printLine(`Containers will be stopped after the engine: ${errorText(error)}`),
    );
  }
  if (await hasLiveRestore(get)) await listSurvivors(get);
  else await recordTasks(get);
}

const hasLiveRestore = async (get: Get): Promise<boolean> =>
  (await get<ApiInfo>('/info')).LiveRestoreEnabled === true;

/**
 * Turns off `live-restore` in the running engine. The engine reloads a copy of its configuration that is mounted over the file, so a
 * power cut cannot leave the setting changed.
 */
async function disableLiveRestore(machine: ServiceMachine, pid: string, get: Get): Promise<void> {
  if (!(await hasLiveRestore(get))) return;
  const path = configPathIn(machine.commandOf(pid));
  const config = withSetting(readFileSync(path, 'utf8'), 'live-restore', false);
  writeFileSync(temporaryConfig, config, { mode: 0o600 });
  const mounted = await runProcess(['mount', '--namespace', pid, '--bind', temporaryConfig, path]);
  try {
    if (mounted.code !== 0) throw new Error(failureOf(mounted));
    process.kill(Number(pid), 'SIGHUP');
    const deadline = performance.now() + reloadLimitMs;
    await poll(async () => {
      if (!(await hasLiveRestore(get))) return true;
      if (performance.now() > deadline) throw new Error('its reload did not disable live-restore');
      return undefined;
    }, 50);
  } finally {
    if (mounted.code === 0) await runProcess(['umount', '--namespace', pid, path]);
    rmSync(temporaryConfig);
  }
}

/** Records the task containers' states. It runs last, so that a task that finishes before its stop signal is not marked interrupted. */
async function recordTasks(get: Get): Promise<void> {
  const path = `${filtered('/containers/json', { label: [swarmLabels.taskId] })}&all=true`;
  const containers = await get<ContainerList>(path);
  const states = containers.map(({ Id, State }) => ({ id: Id, state: State }));
  if (states.length > 0) writeExitRecord(recordExits(readExitRecord(), states));
}

/** Records the containers that will outlive the engine, because the machine may shut down before the engine runs again. */
async function listSurvivors(get: Get): Promise<void> {
  const running = await get<ContainerList>('/containers/json');
  const results = await Promise.allSettled(
    running.map(({ Id }) => get<InspectedContainer>(`/containers/${Id}/json`)),
  );
  rememberSurvivors(results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : [])));
}
