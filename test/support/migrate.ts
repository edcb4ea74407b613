// `natswarm migrate` on test hosts whose engines run Docker's swarm mode.

import { socketHost } from '../../client/daemon-request.ts';
import { Client } from '../../client/client.ts';
import { builtEntry } from './daemon.ts';
import { type CommandResult, until } from './engine.ts';
import type { Host } from './hosts.ts';

/** On these hosts the sockets are not where they usually are. */
const envOf = ({ engine, daemon }: Host) => ({
  DOCKER_HOST: `unix://${engine.socket}`,
  NATSWARM_HOST: `unix://${daemon.socket}`,
});
export const migrate = (host: Host, input: string, ...args: string[]): Promise<CommandResult> =>
  host.exec([process.execPath, builtEntry, 'migrate', ...args], { env: envOf(host), input });
/** Answers all that it prints. */
export async function mustMigrate(host: Host, input: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await migrate(host, input, ...args);
  if (code !== 0) throw new Error(`migrate ${args.join(' ')}: ${code} ${stderr}${stdout}`);
  return stdout + stderr;
}

const hasLeft = async ({ engine }: Host): Promise<boolean> =>
  (await engine.mustDocker('info', '--format={{.Swarm.LocalNodeState}}')) === 'inactive';

/** Ends the program when the node is in no swarm at all. */
export async function interruptOutside(host: Host, ...args: string[]): Promise<void> {
  const script =
    '"$@" & until docker info --format "{{.Swarm.LocalNodeState}}" | grep -q inactive; do kill -0 $! || exit; sleep 0.2; done; kill -INT $!';
  const program = [process.execPath, builtEntry, 'migrate', 'switch', ...args];
  await host.exec(['sh', '-c', script, 'sh', ...program], { env: envOf(host) });
}

/** As where systemd starts the daemon again and again until the engine is in no swarm. */
export async function startDaemonOutside(host: Host, switching: Promise<unknown>): Promise<void> {
  await Promise.race([switching, until(() => hasLeft(host), 30_000, `${host.name} to leave`)]);
  await host.startDaemon();
}

export async function switchNode(host: Host, input: string, ...args: string[]): Promise<string> {
  const done = mustMigrate(host, input, 'switch', ...args);
  await startDaemonOutside(host, done);
  return done;
}

export const encryptionOf = ({ daemon }: Host): Promise<object> =>
  new Client(socketHost(daemon.socket)).call('encryption.status', {});

/** Every service has all of its tasks. */
export const isWhole = async (docker: (...args: string[]) => Promise<string>): Promise<boolean> =>
  (await docker('service', 'ls', '--format={{.Replicas}}'))
    .split('\n')
    .every((line) => /^([1-9]\d*)\/\1$/.test(line));
