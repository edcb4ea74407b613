/**
 * Makes natswarm serve Docker's default socket ("takes" it), so that the docker CLI and containers that mount the socket see the swarm.
 * The engine is moved to another socket, `movedSocket`. Returning the socket reverses that. Both restart the engine.
 *
 * Taking the socket changes three things on the disk:
 * - a systemd socket unit for natswarm, which listens on the default socket;
 * - the engine's systemd drop-ins or daemon.json, which name the moved socket;
 * - natswarm's `engine` setting, which points at the moved socket.
 * The unit's file is written first and removed last, so it also reveals an interrupted attempt.
 */
import type { ApiInfo } from '../../api/view/info.ts';
import { defaultConfigFile as settingsFile } from '../../daemon/config.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { ApiContainer } from '../../domain/model/docker-api.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { dockerSocket, isDockerSocket, movedSocket } from '../../domain/spec/docker-socket.ts';
import { jsonFrom } from '../../lib/parse-json.ts';
import {
  type ConfigSource,
  daemonConfigProblem,
  requireValidDaemonConfig,
  requireValidEngineConfig,
} from './config-checks.ts';
import { engineConfigPath, engineDropIns, moveEngine, restoredConfig } from './engine-place.ts';
import { settingsIn, withSetting } from './settings-file.ts';

/** What moving the engine needs of a machine with systemd. */
export interface ServiceMachine extends ConfigSource {
  /** Replaces a whole file; '' removes it. */
  write(path: string, text: string): void;
  /** Returns a process's command line, or '' if it has exited. */
  commandOf(pid: string): string;
  /** Sends a GET request to the API on a socket and returns its JSON. Rejects if there is no response within a minute. */
  get(socket: string, path: string): Promise<unknown>;
  /** Reports whether a server responds on the socket. */
  responds(socket: string): Promise<boolean>;
  confirm(warning: string): Promise<boolean>;
  printLine(line: string): void;
}

const socketUnit = 'natswarm-docker.socket';
/** The socket unit's file, which exists while natswarm has Docker's socket. */
const unitFile = `/etc/systemd/system/${socketUnit}`;
/** The maximum number of attempts to stop the daemon for its new socket. A client may start it again in between. */
const stopsMax = 5;

const unitText = `# Written by natswarm install --take-socket
[Unit]
Description=Docker's socket, served by natswarm

[Socket]
ListenStream=${dockerSocket}
SocketMode=0660
SocketGroup=docker
Service=natswarm.service
TriggerLimitIntervalSec=0

[Install]
WantedBy=sockets.target
`;

/** Reports whether natswarm has taken Docker's socket. It is also true after an interrupted attempt to take or return the socket. */
export const isTaken = (machine: ServiceMachine): boolean => machine.read(unitFile) !== '';

/** Makes natswarm serve Docker's socket, and moves the engine to another one. Undoes that if a step fails or `scope` aborts. */
export async function takeSocket(machine: ServiceMachine, scope: AbortSignal): Promise<void> {
  requireValidDaemonConfig(machine);
  const wasDaemonRunning = await isUnitActive(machine, 'natswarm.service');
  if (isTaken(machine)) {
    const isComplete = await resume(machine);
    if (isComplete) return machine.printLine(`natswarm already serves ${dockerSocket}.`);
    machine.printLine('An earlier attempt was interrupted: the engine is moved back first.');
    await returnSocket(machine);
  }
  if ((await unitProperty(machine, 'natswarm.service', 'LoadState')) !== 'loaded')
    throw new Error('natswarm.service is not installed; install it and try again');
  const engine = await findEngine(machine);
  await requireValidEngineConfig(machine);
  const changes = [
    { path: unitFile, text: unitText },
    ...moveEngine(engine),
    { path: settingsFile, text: withEngine(machine.read(settingsFile)) },
  ];
  const restartCommands = await prepareRestart(machine, dockerSocket);
  try {
    for (const { path, text } of changes) machine.write(path, text);
  } catch (error) {
    await restoreFiles(machine);
    machine.write(unitFile, '');
    throw new Error(`${errorText(error)}. Nothing has changed.`, { cause: error });
  }
  try {
    await switchOver(machine, scope);
  } catch (error) {
    machine.printLine(
      `This failed: ${errorText(error)}\nMoving the engine back to ${dockerSocket}.`,
    );
    await moveBack(machine, wasDaemonRunning);
    warnOfSocketMounts(machine, restartCommands);
    throw new Error(`the engine was moved back to ${dockerSocket}`, { cause: error });
  }
  machine.printLine(
    `natswarm serves ${dockerSocket}: the docker command and containers that mount it see the swarm.\n` +
      `The engine itself is at ${movedSocket}. To undo this: natswarm install --return-socket`,
  );
  warnOfSocketMounts(machine, restartCommands);
}

/** Starts natswarm's socket unit and daemon if the unit is enabled but stopped. Returns false if the engine's move is incomplete. */
async function resume(machine: ServiceMachine): Promise<boolean> {
  if (await isUnitActive(machine, socketUnit)) return true;
  const isEnabled = (await unitProperty(machine, socketUnit, 'UnitFileState')) === 'enabled';
  if (!isEnabled) return false;
  await startSocketUnit(machine);
  await machine.systemctl('start', 'natswarm.service');
  return true;
}

/**
 * Gives Docker's socket back to the engine. Does nothing if natswarm does not have it.
 * It works with an invalid configuration of the daemon, because it is how users recover Docker from a broken daemon.
 */
export async function returnSocket(machine: ServiceMachine): Promise<void> {
  if (!isTaken(machine))
    return machine.printLine(`The engine already serves ${dockerSocket}; nothing to return.`);
  await requireValidEngineConfig(machine);
  const socket = await engineSocket(machine);
  const restartCommands =
    socket === undefined ? new Set<string>() : await prepareRestart(machine, socket);
  await moveBack(machine, await isUnitActive(machine, 'natswarm.service'));
  machine.printLine(`The engine is at ${dockerSocket} again.`);
  const problem = daemonConfigProblem(machine);
  if (problem !== undefined)
    machine.printLine(`Warning: natswarm cannot start until you correct its ${problem}`);
  warnOfSocketMounts(machine, restartCommands);
}

/** Returns the socket that the engine listens on, or undefined if it is stopped. After an interrupted move, it can be either one. */
export async function engineSocket(machine: ServiceMachine): Promise<string | undefined> {
  if (!(await isUnitActive(machine, 'docker.service'))) return undefined;
  if (!isTaken(machine)) return dockerSocket;
  if (await isUnitActive(machine, socketUnit)) return movedSocket;
  return (await machine.responds(movedSocket)) ? movedSocket : dockerSocket;
}

async function findEngine(machine: ServiceMachine): Promise<Parameters<typeof moveEngine>[0]> {
  if ((await unitProperty(machine, 'docker.service', 'LoadState')) !== 'loaded')
    throw new Error(
      'docker.service was not found. Start the engine with ' +
        `--host unix://${movedSocket}, and natswarm with --host unix://${dockerSocket} --engine unix://${movedSocket}`,
    );
  const service = await machine.systemctl('cat', 'docker.service');
  const listens = await unitProperty(machine, 'docker.socket', 'Listen');
  return {
    service,
    listens: [...listens.matchAll(/^(.+) \(Stream\)$/gm)].map(([, address = '']) => address),
    running: machine.commandOf(await unitProperty(machine, 'docker.service', 'MainPID')),
    config: machine.read(engineConfigPath(service)),
  };
}

/**
 * Prompts if the engine's restart would stop containers. With live restore, containers keep running, but those that mount the socket
 * file keep the old socket. Returns the commands that restart such containers.
 */
async function prepareRestart(
  machine: ServiceMachine,
  socket: string,
): Promise<ReadonlySet<string>> {
  const info = (await machine.get(socket, '/info')) as ApiInfo;
  const { LiveRestoreEnabled, ContainersRunning = 0 } = info;
  if (socket === dockerSocket) requireNoSwarm(info);
  if (LiveRestoreEnabled !== true && ContainersRunning > 0) {
    const isAgreed = await machine.confirm(
      `The engine has to restart, and its live restore is off: ${ContainersRunning} running containers would stop, and only those with a restart policy start again. ` +
        'To keep them running, add --keep-containers.',
    );
    if (!isAgreed) throw new Error('stopped; nothing has changed');
  }
  if (LiveRestoreEnabled !== true) return new Set();
  const containers = (await machine.get(socket, '/containers/json')) as readonly ApiContainer[];
  return new Set(containers.filter(mountsSocketFile).map(restartCommandFor));
}

/** Throws if the engine is in a swarm of Docker's own swarm mode. */
export function requireNoSwarm({ Swarm }: ApiInfo): void {
  const swarm = Swarm?.LocalNodeState ?? 'inactive';
  if (swarm !== 'inactive')
    throw new Error(
      `the engine runs its own swarm mode (${swarm}), which natswarm replaces: use \`natswarm migrate\`, or drop its services with \`docker swarm leave --force\``,
    );
}

/** Reports whether a container mounts the socket file itself. One that mounts its directory sees the new socket. */
const mountsSocketFile = ({ Mounts = [] }: ApiContainer): boolean =>
  Mounts.some(({ Source = '' }) => isDockerSocket(Source));

function restartCommandFor({ Id, Names, Labels = {} }: ApiContainer): string {
  const service = Labels['com.docker.swarm.service.name'];
  return service === undefined
    ? `docker restart ${shellWord(Names[0]?.slice(1) ?? Id)}`
    : `docker service update --force ${shellWord(service)}`;
}

function warnOfSocketMounts(machine: ServiceMachine, commands: ReadonlySet<string>): void {
  if (commands.size === 0) return;
  machine.printLine(
    'Warning: containers that mount the socket cannot use it until they restart. Run these commands, those for services on a manager:',
  );
  for (const command of commands) machine.printLine(`  ${command}`);
}

/** Applies the changed files: stops the engine, gives Docker's socket to natswarm, and starts the engine on the moved socket. */
async function switchOver(machine: ServiceMachine, scope: AbortSignal): Promise<void> {
  machine.printLine(`Moving the engine to ${movedSocket}.`);
  await machine.systemctl('daemon-reload');
  const engine = await engineUnits(machine);
  // natswarm is started first. Otherwise a client could activate it, which would also start the engine.
  await machine.systemctl('start', 'natswarm.service');
  await stopEngine(machine, engine);
  // The socket must exist before the engine starts its containers, because some of them mount it.
  await startSocketUnit(machine);
  await restartEngine(machine, engine, 'start', movedSocket);
  scope.throwIfAborted();
  await machine.systemctl('start', 'natswarm.service');
  await machine.get(dockerSocket, '/info');
  scope.throwIfAborted();
}

/** Stops the daemon and starts its socket unit. systemd refuses that while the daemon runs, and a client may restart it, so it retries. */
async function startSocketUnit(machine: ServiceMachine): Promise<void> {
  for (let stops = 1; ; stops += 1)
    try {
      await machine.systemctl('stop', 'natswarm.service');
      await machine.systemctl('enable', '--now', socketUnit);
      return;
    } catch (error) {
      if (stops === stopsMax) throw error;
    }
}

/** Moves the engine back to Docker's socket. It stops everything that clients could start again in between. */
async function moveBack(machine: ServiceMachine, wasDaemonRunning: boolean): Promise<void> {
  const engine = await engineUnits(machine);
  // By default, the daemon would stop with its socket, and containers would have no DNS while the engine restarts.
  await machine.systemctl('disable', '--now', socketUnit, '--job-mode=ignore-requirements');
  await restoreFiles(machine);
  await machine.systemctl('daemon-reload');
  // `restart` is used instead of a stop and a start. A daemon in a restart loop starts the engine each time, which would cancel a stop.
  await restartEngine(machine, engine, 'restart', dockerSocket);
  // Writing '' removes a file, here the stale socket.
  machine.write(movedSocket, '');
  await machine.systemctl(wasDaemonRunning ? 'restart' : 'stop', 'natswarm.service');
  machine.write(unitFile, '');
  await machine.systemctl('daemon-reload');
}

async function engineUnits(machine: ServiceMachine): Promise<readonly string[]> {
  const hasSocket = (await unitProperty(machine, 'docker.socket', 'LoadState')) === 'loaded';
  return hasSocket ? ['docker.socket', 'docker.service'] : ['docker.service'];
}

/** Stops only the engine. By default, systemd would also stop units with `Requires=docker.service`, and their containers, for good. */
const stopEngine = (machine: ServiceMachine, units: readonly string[]): Promise<string> =>
  machine.systemctl('stop', ...units, '--job-mode=ignore-requirements');

async function restartEngine(
  machine: ServiceMachine,
  units: readonly string[],
  verb: 'start' | 'restart',
  socket: string,
): Promise<void> {
  // systemd counts earlier failed attempts, and may refuse another one
  await machine.systemctl('reset-failed', ...units);
  await machine.systemctl(verb, ...units);
  await machine.get(socket, '/info');
}

/** Undoes the changes to the engine's drop-ins and configuration, and to natswarm's settings. The caller removes `unitFile`. */
async function restoreFiles(machine: ServiceMachine): Promise<void> {
  const service = await machine.systemctl('cat', 'docker.service');
  const config = engineConfigPath(service);
  const texts = {
    [engineDropIns[0]]: '',
    [engineDropIns[1]]: '',
    [config]: restoredConfig(machine.read(config)),
    [settingsFile]: withoutEngine(machine.read(settingsFile)),
  };
  for (const [path, text] of Object.entries(texts))
    if (machine.read(path) !== text) machine.write(path, text);
}

const unitProperty = async (machine: ServiceMachine, unit: string, name: string): Promise<string> =>
  (await machine.systemctl('show', '--value', `--property=${name}`, unit)).trim();
/** Reports whether a unit is neither inactive nor failed. A service that has just crashed counts, because systemd is restarting it. */
const isUnitActive = async (machine: ServiceMachine, unit: string): Promise<boolean> =>
  !['inactive', 'failed'].includes(await unitProperty(machine, unit, 'ActiveState'));

const withEngine = (text: string): string => withSetting(text, 'engine', `unix://${movedSocket}`);
/** Removes the moved socket from the text of natswarm's settings. Returns '', which deletes the file, if no other setting remains. */
function withoutEngine(text: string): string {
  // A malformed file keeps its text, but must name the right socket once it is corrected.
  if (!jsonFrom(text)) return restoredConfig(text);
  const { engine, ...others } = settingsIn(text);
  if (engine !== `unix://${movedSocket}`) return text;
  return Object.keys(others).length === 0 ? '' : withSetting(text, 'engine', undefined);
}
