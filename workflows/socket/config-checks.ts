// Validates the engine's and the daemon's configuration files. Moving the socket restarts both, and neither starts with an invalid file.
import { checkConfigText, defaultConfigFile } from '../../daemon/config.ts';
import { errorText } from '../../domain/common/errors.ts';
import { engineConfigPath } from './engine-place.ts';
import { settingsIn } from './settings-file.ts';

/** What the checks need of a machine with systemd. */
export interface ConfigSource {
  /** Returns a file's content, or '' if it is missing. */
  read(path: string): string;
  /** Returns the output of systemctl. Rejects with its message if it fails. */
  systemctl(...args: readonly string[]): Promise<string>;
  /** Rejects with the engine's message if it refuses this configuration file. */
  validateEngine(configPath: string): Promise<void>;
}

const refusal = (problem: string): Error =>
  new Error(`${problem}\nNothing has changed. Correct the file and run the command again.`);

/** Returns why the daemon would reject its configuration file, or undefined if the file is valid or missing. */
export function daemonConfigProblem(machine: ConfigSource): string | undefined {
  const text = machine.read(defaultConfigFile);
  try {
    if (text.trim() !== '') checkConfigText(defaultConfigFile, text);
    return undefined;
  } catch (error) {
    return errorText(error);
  }
}

export function requireValidDaemonConfig(machine: ConfigSource): void {
  const problem = daemonConfigProblem(machine);
  if (problem !== undefined) throw refusal(problem);
}

export async function requireValidEngineConfig(machine: ConfigSource): Promise<void> {
  const path = engineConfigPath(await machine.systemctl('cat', 'docker.service'));
  const text = machine.read(path);
  if (text.trim() === '') return;
  try {
    // Unlike the engine's message, this one has the line and column of a syntax error.
    settingsIn(text);
    await machine.validateEngine(path);
  } catch (error) {
    throw refusal(`Docker Engine would not restart with ${path}: ${errorText(error)}`);
  }
}
