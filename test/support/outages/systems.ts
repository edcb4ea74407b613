// The orchestrators that benchmarks compare on test hosts.

import type { Daemon } from '../daemon.ts';
import type { Engine } from '../engine.ts';
import type { Host } from '../hosts.ts';
import { daemonOf, releasedProgram } from '../released-program.ts';

/** The last release without an outage grace period. */
export const baseline = '6a5cef79';
export const lastRelease = 'a0ca1ec2';

/** Docker's swarm mode, the baseline, and the current build. */
export const systems = ['swarm', baseline, 'natswarm'] as const;
export type System = (typeof systems)[number] | typeof lastRelease;

export const endpointOf = (system: System, host: Host): Engine | Daemon =>
  system === 'swarm' ? host.engine : host.daemon;

/** Returns the process that orchestrates on this host. It ends with the host. */
export async function startSystem(system: System, host: Host): Promise<Engine | Daemon> {
  if (system === 'swarm') return host.engine;
  const daemon =
    system === 'natswarm' ? host.daemon : daemonOf(host, releasedProgram(system, host.dir));
  await daemon.start();
  return daemon;
}
