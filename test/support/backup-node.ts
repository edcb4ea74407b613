// One manager with a service for each volume, for tests of backups with the real restic.

import { join } from 'node:path';
import type { LocalVolume, VolumeSnapshot } from '../../domain/model/api-volume.ts';
import { builtEntry, type Daemon, startDaemon } from './daemon.ts';
import { type Engine, loadImages, SLEEP, startEngine, until } from './engine.ts';
import { said } from './swarm-hosts.ts';
import { shellIn } from './volumes.ts';

export class BackupNode {
  readonly engine: Engine;
  readonly daemon: Daemon;
  /** The location in the secret `restic`. */
  readonly repositories: string;

  private constructor(engine: Engine, daemon: Daemon) {
    this.engine = engine;
    this.daemon = daemon;
    this.repositories = join(engine.dir, 'backups');
  }

  static async start(entry = builtEntry): Promise<BackupNode> {
    const engine = await startEngine({ name: 'backup', hostname: 'one' });
    await loadImages(engine);
    const options = { entry, enter: () => engine.enter, runDir: '/run/natswarm' };
    const node = new BackupNode(engine, await startDaemon(engine, options));
    await node.initSwarm();
    return node;
  }

  async initSwarm(): Promise<void> {
    await this.daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
    await this.secret('restic', `RESTIC_REPOSITORY=${this.repositories}\nRESTIC_PASSWORD=x\n`);
  }

  async stop(): Promise<void> {
    await this.daemon.stop();
    await this.engine.stop();
  }

  async secret(name: string, input: string): Promise<void> {
    const result = await this.daemon.dockerWith({ input }, 'secret', 'create', name, '-');
    if (result.code !== 0) throw new Error(said(result));
  }

  /** A pinned service with the volume of its name at /data, which the script fills. */
  async serve(name: string, script = ':'): Promise<void> {
    const flags = `--name=${name} --label=natswarm.volumes=pinned --mount=src=${name},dst=/data`;
    const create = `service create --detach --no-resolve-image --stop-grace-period=0s ${flags}`;
    await this.daemon.mustDocker(...create.split(' '), SLEEP);
    await this.untilRunning(name);
    await this.shell(name, script);
  }

  /** The ID of the service's running container; '' for none. */
  container(name: string): Promise<string> {
    return this.engine.mustDocker(
      'ps',
      '-q',
      `--filter=label=com.docker.swarm.service.name=${name}`,
    );
  }

  untilRunning(name: string, timeoutMs = 20_000): Promise<void> {
    return until(async () => (await this.container(name)) !== '', timeoutMs, `${name} to run`);
  }

  /** Runs a script in the volume's directory. */
  shell(name: string, script: string): Promise<string> {
    return shellIn(join(this.engine.dataRoot, 'volumes', name, '_data'), script);
  }

  /** `natswarm volume …`, which has to succeed. Resolves with all that it has printed. */
  async volume(...args: string[]): Promise<string> {
    const result = await this.daemon.natswarm({ timeoutMs: 180_000 }, 'volume', ...args);
    if (result.code !== 0) throw new Error(said(result));
    return said(result);
  }

  async get(name: string): Promise<LocalVolume> {
    return (await this.daemon.api('GET', `/natswarm/volumes/${name}`)).body as LocalVolume;
  }

  async snapshots(name: string, ...args: string[]): Promise<readonly VolumeSnapshot[]> {
    return JSON.parse(
      await this.volume('snapshots', name, '--format=json', ...args),
    ) as VolumeSnapshot[];
  }

  /** The user's own restic. */
  restic(volume: string, line: string, password = 'x'): Promise<string> {
    return shellIn(
      '/',
      `export RESTIC_PASSWORD='${password}' RESTIC_REPOSITORY=${this.repositories}/${volume}; ${line}`,
    );
  }

  /** Damages the volume and restores it. Resolves with the output of the script afterwards. */
  async restored(name: string, script: string): Promise<string> {
    await this.shell(name, 'echo damaged >damage');
    await this.volume('restore', name, '--overwrite');
    return this.shell(name, `[ ! -e damage ]; ${script}`);
  }
}
