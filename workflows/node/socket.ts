import { outcomeOf } from '../../client/ssh.ts';
import { takeSocketCommand } from '../../domain/spec/docker-socket.ts';
import type { Facts } from './facts.ts';
import { installLock, outputOf, type Server } from './server.ts';

export interface SocketOptions {
  readonly takeSocket?: boolean;
}

/** `tee -p` lets the command finish if the connection is lost. */
const script = `set -o pipefail; flock -o ${installLock} ${takeSocketCommand} "$@" 2>&1 | tee -p /dev/null`;

/** Reports whether to take the Docker socket. The default is yes only if this run installs the engine, so nothing depends on it yet. */
export const takesSocket = ({ dockerSocket }: Facts, { takeSocket }: SocketOptions): boolean =>
  dockerSocket !== 'natswarm' && (takeSocket ?? dockerSocket === undefined);

/** Has natswarm serve the server's Docker socket, which restarts its engine and its daemon, or prints how to do that. */
export async function provideSocket(server: Server, options: SocketOptions): Promise<void> {
  if (takesSocket(server.facts, options)) {
    server.report('taking the Docker socket');
    // `live-restore` is enabled for good only on an engine that this run has installed.
    const flags = server.facts.dockerSocket === undefined ? ['--live-restore'] : [];
    const outcome = await outcomeOf(
      server.start(['bash', '--norc', '-c', script, 'take', ...flags]),
    );
    for (const line of outcome.stdout.trimEnd().split('\n')) server.report(`  ${line}`);
    outputOf(outcome, takeSocketCommand);
  } else if (server.facts.dockerSocket !== 'natswarm')
    server.report(
      `the Docker socket does not reach the swarm. For the docker CLI and tools such as Traefik, run there: sudo ${takeSocketCommand}`,
    );
}
