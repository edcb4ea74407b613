// One manager with a service for each volume, for tests of backups with the real restic.

import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import writeFileAtomic from 'write-file-atomic';
import type {
  LocalVolume,
  VolumeSnapshot,
} from '../../domain/interface/operations/local-volume.ts';
import { directoryName } from '../../domain/orchestration/volume-placement/directories.ts';
import { builtEntry, type Daemon, startDaemon } from './daemon.ts';
import { type Engine, loadImages, run, SLEEP, startEngine, until } from './engine.ts';
import { said } from './swarm-hosts.ts';
import { shellIn } from './volumes.ts';

/** Each program of a backup starts in a sandbox, so this can hold a backup at any step. */
const holdingScript = (dir: string, program = 'unshare'): string => `#!/bin/sh
while [ -e ${dir}/hold ] && condition=$(cat ${dir}/hold) && eval "$condition"; do
  printf %s "$condition" >${dir}/held; sleep 0.05
done 2>/dev/null
exec /usr/bin/${program} "$@"`;

/** Conditions for `hold`. */
export const steps = {
  frozen: 'grep -qs id /run/natswarm/frozen.json',
  afterFirstPass: 'case "$*" in *"touch -ac"*) ;; *) false ;; esac',
  copying: 'case "$*" in *reflink=auto*) ;; *) false ;; esac',
  readingStage: 'case "$*" in *--ignore-inode*) ;; *) false ;; esac',
} as const;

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
    const bin = join(engine.dir, 'bin');
    mkdirSync(bin);
    writeFileSync(join(bin, 'unshare'), holdingScript(engine.dir), { mode: 0o755 });
    const env = { PATH: `${bin}:${process.env['PATH']}:/usr/sbin:/sbin` };
    const options = { entry, cli: entry, enter: () => engine.enter, runDir: '/run/natswarm', env };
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

  /** Creates empty repositories for volumes or paths. Their key opens much faster than one from `restic init`. */
  cheapRepositories(...volumes: readonly string[]): void {
    for (const volume of volumes) {
      const dir = join(this.repositories, volume.startsWith('/') ? directoryName(volume) : volume);
      cpSync('test/fixtures/restic-repository', dir, { recursive: true });
      for (const part of ['data', 'index', 'locks', 'snapshots'])
        mkdirSync(join(dir, part), { recursive: true });
    }
  }

  /** A pinned service with the volume of its name at /data, which the script fills. */
  async serve(name: string, script = ''): Promise<void> {
    const flags = `--name=${name} --label=natswarm.volumes=pinned --mount=src=${name},dst=/data`;
    const create = `service create --detach --no-resolve-image --stop-grace-period=0s ${flags}`;
    await this.daemon.mustDocker(...create.split(' '), SLEEP);
    await this.untilRunning(name);
    if (script) await this.shell(name, script);
  }

  /** Holds backups before the first program for which the shell condition is true. Returns a function that waits for that. */
  hold(condition: string): () => Promise<void> {
    const held = join(this.engine.dir, 'held');
    rmSync(held, { force: true });
    // A held program reads the file at any time, and a mix of two conditions would be a syntax error.
    writeFileAtomic.sync(join(this.engine.dir, 'hold'), condition);
    // a program that the previous condition holds may write the file once more
    const isHeld = (): boolean => existsSync(held) && readFileSync(held, 'utf8') === condition;
    return () => until(isHeld, 120_000, 'the step to hold');
  }

  /** Lets `hold` also see the programs that need no namespaces, such as `restic check`. */
  watchAllPrograms(): void {
    const { dir } = this.engine;
    writeFileSync(join(dir, 'bin/nice'), holdingScript(dir, 'nice'), { mode: 0o755 });
  }

  release(): void {
    rmSync(join(this.engine.dir, 'hold'), { force: true });
  }

  /** Leaves no room for scratch files beside the volume, until the node stops. */
  async denyScratch(name: string): Promise<void> {
    const dir = join(this.engine.dataRoot, 'volumes', name, 'natswarm-scratch');
    const script = `mount -m -t tmpfs -o size=4k full ${dir} && head -c 4096 /dev/zero >${dir}/filler`;
    const result = await run([...this.engine.enter, 'sh', '-c', script]);
    if (result.code !== 0) throw new Error(said(result));
  }

  /** How long each freeze of the container has lasted, by the engine's events. */
  async frozenSeconds(container: string): Promise<readonly number[]> {
    const times = await this.engine.mustDocker(
      ...'events --since=1 --filter=event=pause --filter=event=unpause'.split(' '),
      `--until=${Date.now() / 1_000}`,
      `--filter=container=${container}`,
      '--format={{.TimeNano}}',
    );
    return [...times.matchAll(/(\d+)\n(\d+)/g)].map(
      ([, paused, unpaused]) => (Number(unpaused) - Number(paused)) / 1e9,
    );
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

  /** Runs a script in what the user's own restic restores of the latest backup. */
  stored(name: string, script: string): Promise<string> {
    return this.restic(
      name,
      `cd $(mktemp -d -p ${this.engine.dir}); restic --quiet --no-cache restore --tag complete latest --target . >/dev/null; ${script}`,
    );
  }

  /** Damages the volume and restores it. Resolves with the output of the script afterwards. */
  async restored(name: string, script: string): Promise<string> {
    await this.shell(name, 'echo damaged >damage');
    await this.volume('restore', name, '--overwrite');
    return this.shell(name, `[ ! -e damage ]; ${script}`);
  }
}
