import { type DaemonHost, hostFrom } from '../../client/host.ts';

/** Returns the engine that has the old swarm. It ignores `NATSWARM_HOST`, and defaults to Docker's socket instead of natswarm's. */
export function oldHost(flag: string | undefined): DaemonHost {
  const found = hostFrom(flag, { ...process.env, NATSWARM_HOST: undefined });
  const host: DaemonHost = { ...found, isEngine: true };
  if (host.from === '--host') return { ...host, from: '--from' };
  return host.from === 'the default' ? { ...host, url: 'unix:///run/docker.sock' } : host;
}

/** Returns the natswarm daemon on this node. It ignores `DOCKER_HOST` and the Docker context, which refer to the old engine here. */
export const newHost = (flag: string | undefined): DaemonHost =>
  hostFrom(flag, { NATSWARM_HOST: process.env['NATSWARM_HOST'], DOCKER_CONTEXT: 'default' });
