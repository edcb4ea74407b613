// Servers with systemd that form a swarm: as `natswarm node add` leaves bare ones, or with Docker's own swarm mode. s1 is the manager.

import { BASH, until } from '../engine.ts';
import { mustRunLong } from '../recovery-site.ts';
import { releasedCommand } from '../released-command.ts';
import type { SshHost, SshHosts } from '../ssh-hosts.ts';
import { isDocker, otherSystem } from './oracle.ts';

/** How a server has got its orchestrator. */
export interface Installation {
  readonly name: string;
  /** The release that was installed first, and then upgraded. */
  readonly upgradedFrom?: string;
}

export const newInstallation: Installation = { name: otherSystem ?? 'new' };

/** None if the scenarios run on another system. */
export const upgradesFrom = (release: string): readonly Installation[] =>
  otherSystem ? [] : [{ name: `upgraded from ${release}`, upgradedFrom: release }];

/** 0.3.0, the oldest release whose installer is recorded. */
export const oldestInstaller = '9b3a56a3';

/** Runs a script that has to work, and returns its output. */
export const on = (host: SshHost, script: string): Promise<string> =>
  mustRunLong(host, `set -e\n${script}`);

export const succeeds = async (host: SshHost, script: string): Promise<boolean> =>
  (await host.run(...BASH, script)).code === 0;

/** Repeats a script until it exits with 0. The error of a timeout shows the containers and tasks. */
export async function untilOn(host: SshHost, script: string): Promise<void> {
  try {
    await until(() => succeeds(host, script), 20_000, `${host.name}: ${script}`);
  } catch (cause) {
    const state = 'docker ps --all; docker service ps --no-trunc $(docker service ls --quiet)';
    const { stdout } = await host.run('timeout', '20', ...BASH, state);
    throw new Error(`${String(cause)}\n${stdout}`, { cause });
  }
}

/** Forms the swarm, and loads the test images. */
export async function install(hosts: SshHosts, { upgradedFrom }: Installation): Promise<void> {
  if (isDocker) await formDockerSwarm(hosts);
  else {
    const release = upgradedFrom ?? otherSystem;
    const command = release ? await releasedCommand(hosts, release) : 'natswarm';
    await Promise.all(hosts.all.map((host) => host.removeEngine()));
    const servers = hosts.all.map(({ name }) => `root@${name}`).join(' ');
    await mustRunLong(hosts.laptop, `${command} node add --init ${servers}`);
    if (upgradedFrom) await mustRunLong(hosts.laptop, 'natswarm node upgrade');
  }
  await hosts.loadImage();
}

async function formDockerSwarm({ all: [manager, ...workers] }: SshHosts): Promise<void> {
  if (manager === undefined) return;
  await on(manager, `systemctl enable docker; docker swarm init --advertise-addr ${manager.ip}`);
  const token = await on(manager, 'docker swarm join-token --quiet worker');
  for (const worker of workers)
    await on(worker, `systemctl enable docker; docker swarm join --token ${token} ${manager.ip}`);
}
