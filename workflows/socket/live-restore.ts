// Manages the engine's `live-restore` setting, which lets containers survive the restart that moves its socket.
import type { ApiInfo } from '../../api/view/info.ts';
import { waitFor } from '../../client/wait.ts';
import { errorText } from '../../domain/common/errors.ts';
import { dockerSocket } from '../../domain/spec/docker-socket.ts';
import { requireValidEngineConfig } from './config-checks.ts';
import { engineConfigPath } from './engine-place.ts';
import { settingsIn, withSetting } from './settings-file.ts';
import { engineSocket, requireNoSwarm, type ServiceMachine } from './take-socket.ts';

const setting = 'live-restore';
const reloadLimitS = 20;

const engineInfo = async (machine: ServiceMachine): Promise<ApiInfo> =>
  (await machine.get((await engineSocket(machine)) ?? dockerSocket, '/info')) as ApiInfo;

const configPath = async (machine: ServiceMachine): Promise<string> =>
  engineConfigPath(await machine.systemctl('cat', 'docker.service'));

/** Sets `live-restore` and reloads the engine, which stops no container. Returns whether the setting changed. */
export async function setLiveRestore(machine: ServiceMachine, isOn: boolean): Promise<boolean> {
  const info = await engineInfo(machine);
  if ((info.LiveRestoreEnabled === true) === isOn) return false;
  // An engine with both live-restore and swarm mode would not start again.
  requireNoSwarm(info);
  const path = await configPath(machine);
  const before = machine.read(path);
  const checkReloaded = async (): Promise<true | undefined> =>
    (await engineInfo(machine)).LiveRestoreEnabled === isOn || undefined;
  try {
    machine.write(path, withSetting(before, setting, isOn));
    await machine.systemctl('reload', 'docker.service');
    await waitFor('Docker Engine to reload', checkReloaded, reloadLimitS);
    return true;
  } catch (error) {
    // the engine rejects a setting that is also on its command line, and would do so at its next start
    machine.write(path, before);
    throw new Error(`cannot set "${setting}": ${isOn} in ${path}: ${errorText(error)}`, {
      cause: error,
    });
  }
}

/** Enables `live-restore` permanently, unless an administrator has set it to `false`. */
export async function enableLiveRestore(machine: ServiceMachine): Promise<void> {
  await requireValidEngineConfig(machine);
  const path = await configPath(machine);
  if (settingsIn(machine.read(path))[setting] === false) return;
  if (await setLiveRestore(machine, true)) machine.printLine(`Enabled ${setting} in ${path}.`);
}

/** Enables `live-restore` for the duration of `restart`, if containers need it. */
export async function keepingContainers(
  machine: ServiceMachine,
  restart: () => Promise<void>,
): Promise<void> {
  if ((await engineSocket(machine)) === undefined) return restart();
  const { LiveRestoreEnabled, ContainersRunning } = await engineInfo(machine);
  if (LiveRestoreEnabled === true || ContainersRunning === 0) return restart();
  await requireValidEngineConfig(machine);
  const path = await configPath(machine);
  const before = settingsIn(machine.read(path))[setting];
  await setLiveRestore(machine, true);
  try {
    await restart();
  } finally {
    // A reload ignores a missing setting. The file must agree with the engine, or a retry would count on live-restore in vain.
    if ((await engineSocket(machine)) !== undefined) await setLiveRestore(machine, false);
    machine.write(path, withSetting(machine.read(path), setting, before));
  }
}
