import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import type { Command } from 'commander';
import type { ApiInfo } from '../../api/view/info.ts';
import { filtered } from '../../domain/model/docker-api.ts';
import { standInLabel } from '../../domain/orchestration/network/stand-in.ts';
import { requestHost, requestJson, engineHost } from '../../client/daemon-request.ts';
import { runAndExit } from '../reporting.ts';
import { hasSystemd, unitFiles } from '../../daemon/systemd.ts';
import { keepingContainers } from '../../workflows/socket/live-restore.ts';
import {
  responds,
  holdingSignals,
  removeFile,
  systemctl,
  thisMachine,
} from '../../workflows/socket/service-manager.ts';
import { isTaken, returnSocket } from '../../workflows/socket/take-socket.ts';

interface Options {
  readonly containers?: boolean;
  readonly state?: boolean;
  readonly engine: string;
}

const unitDir = '/etc/systemd/system';
const programFiles = [
  '/usr/local/bin/natswarm',
  '/usr/local/lib/natswarm/cmd',
  '/usr/local/lib/natswarm/page',
  '/usr/local/lib/natswarm/deploy',
  '/etc/needrestart/conf.d/~natswarm-local.conf',
];

const stateDir = '/var/lib/natswarm';
const packageDir = '/usr/lib/natswarm';
const ownSocket = '/run/natswarm.sock';
const taskFilter = 'label=com.docker.swarm.task.id';

export function addUninstallCommand(program: Command): void {
  program
    .command('uninstall')
    .description('uninstall natswarm from this host; containers keep running')
    .option('--containers', 'also remove this host’s task containers')
    .option('--state', `also delete ${stateDir}, including this node’s swarm membership`)
    .option('--engine <socket>', 'Docker Engine socket', 'unix:///run/docker.sock')
    .action((options: Options) => runAndExit(() => uninstall(options)));
}

async function uninstall({ containers, state, engine }: Options): Promise<string> {
  if (process.getuid?.() !== 0) throw new Error('run this as root');
  const machine = thisMachine(false);
  // If natswarm has taken over Docker's socket, give the socket back to the engine. If the Debian package is installed, its daemon keeps
  // the socket, and removing the package gives the socket back.
  if (isTaken(machine) && !existsSync(packageDir))
    await holdingSignals(() => keepingContainers(machine, () => returnSocket(machine)));
  const socket = engine.replace(/^unix:\/\//, '');
  await removeService();
  if ((containers === true || state === true) && (await responds(ownSocket)))
    throw new Error(
      `${ownSocket} is served by a daemon that deploy/install did not start; stop it and try again`,
    );
  if (containers === true) await removeContainers(socket);
  if (state === true) emptyDirectory(stateDir);
  for (const file of programFiles) remove(file);
  return ['Left in place:', ...(await leftoverLines(socket))].join('\n  ');
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`);
}

function remove(path: string): void {
  if (!existsSync(path)) return;
  rmSync(path, { recursive: true });
  printLine(`removed ${path}`);
}

/** Deletes a directory's contents but not the directory, which may be the mount point of a separate disk. */
function emptyDirectory(dir: string): void {
  if (!existsSync(dir)) return;
  for (const name of readdirSync(dir)) rmSync(join(dir, name), { recursive: true });
  printLine(`removed the contents of ${dir}`);
}

async function removeService(): Promise<void> {
  const files = unitFiles.filter((file) => existsSync(join(unitDir, file)));
  if (files.length === 0) return;
  if (hasSystemd()) {
    printLine('stopping natswarm; containers keep running');
    const units = files.filter((file) => !file.endsWith('.conf'));
    if (units.length > 0) await systemctl('--quiet', 'disable', '--now', ...units);
  }
  for (const path of files.map((file) => join(unitDir, file))) {
    removeFile(path);
    printLine(`removed ${path}`);
  }
  remove(ownSocket);
  if (hasSystemd()) await systemctl('daemon-reload');
}

const get = <T>(socketPath: string, path: string): Promise<T> =>
  requestJson(engineHost(socketPath), { method: 'GET', path });

/**
 * Returns the IDs of natswarm's task containers, or undefined if the engine does not respond. Returns an empty list if the engine's own
 * swarm mode is active, because Docker's tasks have the same labels as natswarm's tasks.
 */
async function taskContainerIds(engine: string): Promise<readonly string[] | undefined> {
  if (!(await responds(engine))) return undefined;
  const { Swarm } = await get<ApiInfo>(engine, '/info');
  if (Swarm.LocalNodeState !== 'inactive') return [];
  const path = `${filtered('/containers/json', { label: ['com.docker.swarm.task.id'] })}&all=true`;
  return (await get<readonly { readonly Id: string }[]>(engine, path)).map(({ Id }) => Id);
}

async function removeContainers(engine: string): Promise<void> {
  const ids = await taskContainerIds(engine);
  if (ids === undefined)
    throw new Error(
      `cannot reach the Docker Engine at ${engine}; specify its socket with --engine`,
    );
  for (const id of ids) {
    const path = `/containers/${id}?force=true&v=true`;
    const { status, body } = await requestHost(engineHost(engine), { method: 'DELETE', path });
    if (status >= 400 && status !== 404) throw new Error(`container ${id}: ${String(body)}`);
    printLine(`removed container ${id.slice(0, 12)}`);
  }
}

/** The paths that may remain after an uninstall, each with its explanation. */
const leftoverPaths = [
  [join(stateDir, 'node.json'), 'this host rejoins its swarm if natswarm is started again'],
  ['/etc/natswarm', 'settings'],
  ['/etc/default/natswarm', 'settings'],
  ['/usr/local/lib/natswarm', 'nats-server, restic and other downloaded programs'],
  [packageDir, 'the Debian package: apt-get remove natswarm'],
] as const;

const liveRestoreWarning = `the engine’s live-restore setting, which Docker’s own swarm mode refuses.
    Warning: without natswarm, a shutdown then ignores containers’ stop signals and grace periods, which can crash databases.
    Set "live-restore": false in /etc/docker/daemon.json, and run: systemctl reload docker`;

/** Lists what the uninstall leaves in place, with the commands that remove it. */
async function leftoverLines(engine: string): Promise<readonly string[]> {
  const ids = await taskContainerIds(engine);
  const lines = leftoverPaths.filter(([path]) => existsSync(path)).map((place) => place.join(': '));
  if (ids === undefined) lines.unshift(`containers of the swarm, if any: no engine at ${engine}`);
  else if (ids.length > 0)
    lines.unshift(
      `${ids.length} ${ids.length === 1 ? 'container' : 'containers'} of the swarm: docker rm --force $(docker ps --all --quiet --filter ${taskFilter})`,
    );
  // The label marks the local bridge networks that implement the swarm's networks on this node.
  const networks = filtered('/networks', { label: [standInLabel] });
  if (ids !== undefined && (await get<readonly unknown[]>(engine, networks)).length > 0)
    lines.push(
      `the swarm’s networks: docker network prune --filter label=${standInLabel}; a reboot removes their devices and firewall rules`,
    );
  if (ids !== undefined && (await get<ApiInfo>(engine, '/info')).LiveRestoreEnabled === true)
    lines.push(liveRestoreWarning);
  if (import.meta.url.includes('/node_modules/'))
    lines.push('the npm package: npm uninstall --global natswarm');
  return [...lines, 'Docker Engine and other packages installed by apt'];
}
