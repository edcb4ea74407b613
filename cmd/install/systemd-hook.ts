// Implements `natswarm systemd-hook NAME`, which the units in deploy/systemd run. It is not a command for users.
import { isShuttingDown } from '../../daemon/systemd.ts';
import { beforeEngineStops } from '../../workflows/shutdown/engine-stop.ts';
import { stopSurvivors } from '../../workflows/shutdown/survivors.ts';
import { thisMachine } from '../../workflows/socket/service-manager.ts';
import { runAndExit } from '../reporting.ts';

/** Reports whether the host is shutting down. It waits long: systemd is busy then, and a timeout would look like an engine restart. */
const isShutdown = (): Promise<boolean> => isShuttingDown({ timeoutMs: 30_000 });

export async function runSystemdHook(name: string | undefined): Promise<void> {
  await runAndExit(async () => {
    if (name === 'engine-stopping') {
      // systemd runs this after a crash of the engine too, without MAINPID.
      const enginePid = process.env['MAINPID'];
      if (enginePid) await beforeEngineStops(thisMachine(false), enginePid, await isShutdown());
    } else if (name === 'engine-stopped') {
      if (await isShutdown()) await stopSurvivors();
    } else throw new Error(`unknown hook "${name}"`);
    return undefined;
  });
}
