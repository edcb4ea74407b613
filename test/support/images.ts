// Local builds on test hosts, and what tasks see of them.

import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { SLEEP, stores, until } from './engine.ts';
import type { Host } from './hosts.ts';
import { containerOf } from './swarm-hosts.ts';

/** The flag for a host's engine in a swarm with both image stores, in which h2 has the containerd store. */
export const mixedStore = (index: number): string =>
  stores[index === 2 ? 'containerd' : 'overlay2'];

/** Builds an image with a layer of so many random bytes. Returns its mark, which unlike its ID is the same in both image stores. */
export async function build(
  { engine, dir }: Host,
  name: string,
  bytes = 1_000,
  base = SLEEP,
): Promise<string> {
  const mark = randomBytes(4).toString('hex');
  const from = await engine.mustDocker('create', base);
  await writeFile(join(dir, 'content'), randomBytes(bytes));
  await engine.mustDocker('cp', join(dir, 'content'), `${from}:/content`);
  await engine.mustDocker('commit', `--change=LABEL mark=${mark}`, from, name);
  await engine.mustDocker('rm', from);
  return mark;
}

/** Of an image or a container. */
export const markOf = ({ engine }: Host, name: string): Promise<string> =>
  engine.mustDocker('inspect', '--format={{.Config.Labels.mark}}', name);

export const stateOf = (manager: Host, service: string): Promise<string> =>
  manager.mustDocker(
    'service',
    'ps',
    '--no-trunc',
    '--format={{.CurrentState}} {{.Error}}',
    service,
  );

export const untilState = (manager: Host, service: string, state: RegExp): Promise<void> =>
  until(
    async () => {
      const states = await stateOf(manager, service);
      if (state.test(states)) return true;
      if (/Rejected|Failed/.test(states)) throw new Error(states);
      return false;
    },
    30_000,
    `${service} to show ${state}`,
  );

export const createOn = (
  manager: Host,
  host: Host,
  service: string,
  ...args: string[]
): Promise<string> =>
  manager.mustDocker(
    'service',
    'create',
    '--detach',
    '--no-resolve-image',
    `--name=${service}`,
    `--constraint=node.hostname==${host.name}`,
    ...args,
  );

/** Waits for the service's task on the host, and returns the mark of its image. */
export async function runningMark(manager: Host, host: Host, service: string): Promise<string> {
  await untilState(manager, service, /^Running/);
  return markOf(host, await containerOf(host, service));
}

/** The image in a service's spec. */
export const imageOf = (manager: Host, service: string): Promise<string> =>
  manager.mustDocker(
    'service',
    'inspect',
    '--format={{.Spec.TaskTemplate.ContainerSpec.Image}}',
    service,
  );
