import { dockerSocket, isDockerSocket, movedSocket } from '../../domain/spec/docker-socket.ts';
import { parseJson } from '../../lib/parse-json.ts';

// Computes the file changes that move Docker Engine to another socket, so that natswarm can serve the default one.

/** How the engine is started. */
export interface EngineUnits {
  /** docker.service with its drop-ins, as `systemctl cat` prints it. */
  readonly service: string;
  /** What docker.socket listens on; empty without such a unit. */
  readonly listens: readonly string[];
  /** Arguments of the running engine, with the values of variables. */
  readonly running: string;
  /** Content of the file that `engineConfigPath` names; '' if it is missing. */
  readonly config: string;
}

export interface FileChange {
  readonly path: string;
  readonly text: string;
}

/** Returns the path of natswarm's drop-in for a unit. Drop-ins apply in name order, so it follows an administrator's `override.conf`. */
const dropIn = (unit: string): string => `/etc/systemd/system/${unit}.d/zz-natswarm.conf`;
export const engineDropIns = [dropIn('docker.socket'), dropIn('docker.service')] as const;

/** Matches dockerd's `-H` or `--host` flag in any spelling, and captures its value. */
const hostFlag = /(?<=\s)(?:-H|--host)(?:=|\s+|(?=[a-z]+:))(\S+)/g;
const hostsIn = (command: string): readonly string[] =>
  [...command.matchAll(hostFlag)].map(([, host = '']) => host);
const isDefaultHost = (host: string): boolean => isDockerSocket(host) || host === 'unix://';

/** Returns a unit's command line. The last `ExecStart` counts, because an empty `ExecStart=` cancels the previous ones. */
function commandOf(service: string): string {
  // oxlint-disable-next-line regex/linear-time -- only root can write the engine's unit file
  const lines = service.replaceAll(/\s*\\\n\s*/g, ' ').matchAll(/^ExecStart=(.+)$/gm);
  const command = [...lines].at(-1)?.[1];
  if (command === undefined) throw new Error('docker.service has no ExecStart');
  return command;
}

/** Returns the path of the configuration file of an engine with this command line. */
export const configPathIn = (command: string): string =>
  /\s--config-file[=\s]+(\S+)/.exec(command)?.[1] ?? '/etc/docker/daemon.json';

/** Returns the path of the engine's configuration file, given the text of docker.service. */
export const engineConfigPath = (service: string): string => configPathIn(commandOf(service));

/** Returns the file changes that make the engine listen on the moved socket. Throws with a remedy if its startup cannot be changed. */
export function moveEngine(engine: EngineUnits): readonly FileChange[] {
  const { service, listens, running, config } = engine;
  const command = commandOf(service);
  const flags = hostsIn(command);
  const hosts = flags.length > 0 ? flags : hostsInFile(engineConfigPath(service), config);
  if (hostsIn(running).some(isDefaultHost) && !hosts.some(isDefaultHost))
    throw new Error(
      `the engine’s command line gets "-H unix://${dockerSocket}" from a variable, probably in /etc/default/docker: ` +
        'remove it there, run `systemctl restart docker`, then this command again',
    );
  // The unit docker.socket is always changed if it exists, because it occupies the default socket even if the engine does not use it.
  const socketChanges: FileChange[] = [];
  if (listens.length > 0)
    socketChanges.push({ path: dropIn('docker.socket'), text: socketDropInText(listens) });

  // The engine's address is changed where it is set.
  const usesDefault = hosts.length === 0;
  if (usesDefault)
    return [...socketChanges, serviceDropIn(`${command} --host=unix://${movedSocket}`)];
  const isSetByFlag = flags.some(isDefaultHost);
  if (isSetByFlag)
    return [...socketChanges, serviceDropIn(command.replaceAll(hostFlag, movedFlag))];
  const isSetInConfigFile = hosts.some(isDefaultHost);
  if (isSetInConfigFile) {
    const text = swapped(config, 'docker', 'docker-engine');
    return [...socketChanges, { path: engineConfigPath(service), text }];
  }
  const isSetBySocketUnit =
    hosts.some((host) => host.startsWith('fd:')) && listens.some(isDefaultHost);
  if (isSetBySocketUnit) return socketChanges;
  throw new Error(
    `the engine listens on ${hosts.join(', ')} and not on ${dockerSocket}: start natswarm with ` +
      `--host unix://${dockerSocket} and the engine’s socket as --engine`,
  );
}

/** Returns a configuration file with the engine's socket as it was before `moveEngine`. */
export const restoredConfig = (config: string): string =>
  swapped(config, 'docker-engine', 'docker');

const movedFlag = (flag: string, host: string): string =>
  isDefaultHost(host) ? `--host=unix://${movedSocket}` : flag;

/** Returns the drop-in that makes docker.service run this command. */
const serviceDropIn = (command: string): FileChange => ({
  path: dropIn('docker.service'),
  text: `# Written by natswarm install --take-socket\n[Service]\nExecStart=\nExecStart=${command}\n`,
});

function socketDropInText(listens: readonly string[]): string {
  const lines = listens.map((one) => `ListenStream=${isDefaultHost(one) ? movedSocket : one}\n`);
  return `# Written by natswarm install --take-socket\n[Socket]\nListenStream=\n${lines.join('')}`;
}

/** Replaces the socket name `from` with `to` in a configuration file, and leaves the rest of its text unchanged. */
const swapped = (config: string, from: string, to: string): string =>
  config.replaceAll(`/run/${from}.sock"`, `/run/${to}.sock"`);

function hostsInFile(path: string, config: string): readonly string[] {
  if (config.trim() === '') return [];
  try {
    const { hosts = [] } = parseJson(config) as { readonly hosts?: readonly string[] };
    return hosts;
  } catch (error) {
    throw new Error(`${path} is not valid JSON: ${(error as Error).message}`, { cause: error });
  }
}
