import { type DaemonHost, hostFrom } from '../../client/host.ts';

/** The engine with the old swarm, which is never behind natswarm's socket by default. */
export function oldHost(flag: string | undefined): DaemonHost {
  const found = hostFrom(flag, { ...process.env, NATSWARM_HOST: undefined });
  const host: DaemonHost = { ...found, isEngine: true };
  if (host.from === '--host') return { ...host, from: '--from' };
  return host.from === 'the default' ? { ...host, url: 'unix:///run/docker.sock' } : host;
}

/** natswarm on the same node: `DOCKER_HOST` is the engine's here. */
export const newHost = (flag: string | undefined): DaemonHost =>
  hostFrom(flag, { NATSWARM_HOST: process.env['NATSWARM_HOST'], DOCKER_CONTEXT: 'default' });
