import { existsSync } from 'node:fs';
import { mkdir, rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type {
  ByteStream,
  JobResult,
  JobRun,
  VolumeStorage,
} from '../../actors/agent/ports/storage.ts';
import type { VolumeArchive, VolumeJob, VolumeOffer } from '../../bus/storage-bodies.ts';
import { errorText } from '../../domain/errors.ts';
import { isNodeLocal, isVolumeName } from '../../domain/spec/volume-labels.ts';
import type { Measurement } from '../../domain/volumes/sizes.ts';
import { type EngineVolume, findVolume } from '../../engine/docker-volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { Queue, within } from '../../lib/async.ts';
import { systemClock, timeoutSignal } from '../../lib/clock.ts';
import { sharedScope } from '../../lib/scopes.ts';
import { spaceOf } from '../disk-space.ts';
import { engineRootDir } from '../engine-root.ts';
import { archiveOf, receiveArchive } from './archive.ts';
import { directoryOf, removeVolume, untilUnused, volumeRefusal } from './engine-volumes.ts';
import { diskUsage, flushDisk, outputOf } from './programs.ts';
import { Repository } from './restic.ts';
import { type PeerPorts, pullVolume, VolumeSender } from './rsync.ts';

/** How long containers that the leader has stopped may take to be gone, ms. */
const stopPatienceMs = 2_000;
const measureWaitMs = 1_000;
/** A volume is measured during at most this share of the time. */
const measuringShare = 0.01;

interface Size {
  readonly known: Measurement;
  readonly until: number;
}

/** The volumes of the engine's local driver. Imports and restores fill a directory beside the volume's own, and then exchange both. */
export class LocalVolumes implements VolumeStorage {
  readonly sender: VolumeSender;
  /** Of the listener that `sender` is behind. */
  port: number | undefined;
  readonly #engine: EngineClient;
  readonly #peers: PeerPorts;
  readonly #sizes = new Map<string, Size>();
  readonly #measuring = new Queue();
  readonly #imports = new Map<string, ByteStream>();
  /** Targets of moves that no restart of this machine has interrupted. */
  readonly #intact = new Set<string>();
  readonly #forever = sharedScope().signal;

  constructor(engine: EngineClient, peers: PeerPorts) {
    this.#engine = engine;
    this.#peers = peers;
    this.sender = new VolumeSender(peers.memberOf);
  }

  async list(): ReturnType<VolumeStorage['list']> {
    const { Volumes } = await this.#engine.docker.listVolumes();
    return (Volumes ?? [])
      .filter(({ Name }) => isVolumeName(Name) && !/^[0-9a-f]{64}$/.test(Name))
      .map(({ Name, Driver, Options }) => [Name, !isNodeLocal(Driver, Options)]);
  }

  async measure(name: string): Promise<Measurement> {
    const volume = await findVolume(this.#engine.docker, name);
    if (volume === undefined) this.#sizes.delete(name);
    if (volume === undefined || !isNodeLocal(volume.Driver, volume.Options))
      return volume ? 'shared' : 'missing';
    const { known = 'unknown', until = 0 } = this.#sizes.get(name) ?? {};
    if (systemClock.now() < until) return known;
    this.#sizes.set(name, { known, until: Number.POSITIVE_INFINITY });
    const next = this.#measuring.run(async () => {
      const since = systemClock.now();
      const size = await this.#dir(name)
        .then((dir) => diskUsage(dir, this.#forever))
        .catch(() => 'unknown' as const);
      this.#sizes.set(name, {
        known: size,
        until: since + (systemClock.now() - since) / measuringShare,
      });
      return size;
    });
    return within(timeoutSignal(measureWaitMs), next).catch(() => known);
  }

  async offer(offer: VolumeOffer): Promise<number> {
    if (this.port === undefined)
      throw volumeRefusal('the source does not listen for other nodes (--image-port)');
    if (offer.isFinal) await untilUnused(this.#engine, offer.volume, stopPatienceMs, this.#forever);
    this.sender.offer(offer, await this.#dir(offer.volume));
    return this.port;
  }

  async open({ volume, use }: VolumeArchive): Promise<ByteStream> {
    if (use === 'export') await untilUnused(this.#engine, volume, 0, this.#forever);
    if (use !== 'import') return archiveOf(await this.#dir(volume), use === 'snapshot');
    const stream = this.#imports.get(volume);
    if (stream === undefined) throw new Error(`no import of volume ${volume} waits here`);
    this.#imports.delete(volume);
    return stream;
  }

  async run(name: string, job: VolumeJob, run: JobRun): Promise<JobResult> {
    const { scope } = run;
    this.#sizes.delete(name);
    this.sender.withdraw(name);
    switch (job.do) {
      case 'inspect':
        return this.#inspect(name, scope);
      case 'prepare':
        return this.#prepare(name, job, scope);
      case 'pull':
        await untilUnused(this.#engine, name, 0, scope);
        await pullVolume(this.#peers, {
          ...job,
          ...run,
          volume: name,
          dir: await this.#dir(name),
          isSuspect: !this.#intact.has(name),
        });
        if (job.isFinal) this.#intact.delete(name);
        break;
      case 'import':
        await this.#stage(name, scope, (dir) =>
          receiveArchive(dir, run, (stream) => this.#imports.set(name, stream)),
        );
        break;
      case 'restore':
        await this.#stage(name, scope, (dir) =>
          new Repository(job.settings, job.source).restore(job.snapshot, dir, name, scope),
        );
        break;
      case 'activate':
        await this.#activate(name, scope);
        break;
      case 'remove':
        this.#intact.delete(name);
        await removeVolume(this.#engine, name, scope);
    }
    return {};
  }

  async #dir(name: string): Promise<string> {
    return directoryOf(name, await findVolume(this.#engine.docker, name));
  }

  /** A volume whose directory belongs to the engine. */
  async #plain(name: string): Promise<EngineVolume> {
    const volume = await findVolume(this.#engine.docker, name);
    if (volume?.Driver === 'local' && Object.keys(volume.Options ?? {}).length === 0) return volume;
    throw volumeRefusal(
      volume
        ? `volume ${name} has driver options: copy its data yourself, then run "natswarm volume adopt"`
        : `volume ${name} does not exist on its node`,
    );
  }

  async #inspect(name: string, scope: AbortSignal): Promise<JobResult> {
    const volume = await this.#plain(name);
    const [dir, at] = [directoryOf(name, volume), Date.now()];
    await requireRsync('source', scope);
    // only the first write to a clean page of a mapped file changes the file's times
    await flushDisk(dir, scope);
    return { facts: { at, labels: volume.Labels ?? {}, bytes: await diskUsage(dir, scope) } };
  }

  async #prepare(
    name: string,
    job: Extract<VolumeJob, { do: 'prepare' }>,
    scope: AbortSignal,
  ): Promise<JobResult> {
    const { free } = await spaceOf(join(await engineRootDir(this.#engine, scope), 'volumes'));
    const needed = job.bytes * 1.05;
    if (free < needed)
      throw volumeRefusal(
        `the target needs ${Math.ceil(needed / 1e6)} MB of free space, and has ${Math.floor(free / 1e6)} MB`,
      );
    if (job.isMove) await requireRsync('target', scope);
    await this.#engine.post('/volumes/create', { Name: name, Labels: job.labels });
    const options = { cwd: directoryOf(name, await this.#plain(name)), scope };
    const isEmpty =
      (await outputOf(['find', '.', '-mindepth', '1', '-print', '-quit'], options)) === '';
    if (!isEmpty && !job.mayOverwrite)
      throw volumeRefusal(
        `the target already has data in volume ${name}: replace it with --overwrite`,
      );
    if (!job.isMove) return { isEmpty };
    await untilUnused(this.#engine, name, 0, scope);
    await outputOf(['find', '.', '-xdev', '-mindepth', '1', '-delete'], options);
    this.#intact.add(name);
    return { isEmpty: true };
  }

  async #stage(
    name: string,
    scope: AbortSignal,
    fill: (dir: string) => Promise<void>,
  ): Promise<void> {
    const { incoming, outgoing } = besides(await this.#plain(name));
    await this.#erase(incoming, outgoing);
    await mkdir(incoming);
    try {
      await fill(incoming);
      await flushDisk(incoming, scope);
    } catch (error) {
      await this.#erase(incoming);
      throw volumeRefusal(errorText(error));
    } finally {
      this.#imports.delete(name);
    }
  }

  async #activate(name: string, scope: AbortSignal): Promise<void> {
    const volume = await this.#plain(name);
    const { incoming, outgoing } = besides(volume);
    if (existsSync(incoming)) {
      if (!existsSync(outgoing)) {
        await untilUnused(this.#engine, name, stopPatienceMs, scope);
        await rename(volume.Mountpoint, outgoing);
      }
      await rename(incoming, volume.Mountpoint);
    }
    await flushDisk(volume.Mountpoint, scope);
    await this.#erase(outgoing);
  }

  #erase(...dirs: readonly string[]): Promise<unknown> {
    return outputOf(['rm', '-rf', '--one-file-system', ...dirs], { scope: this.#forever });
  }
}

const besides = ({ Mountpoint }: EngineVolume): Record<'incoming' | 'outgoing', string> => ({
  incoming: join(dirname(Mountpoint), 'natswarm-incoming'),
  outgoing: join(dirname(Mountpoint), 'natswarm-outgoing'),
});

const requireRsync = (side: string, scope: AbortSignal): Promise<unknown> =>
  outputOf(['rsync', '--version'], { scope }).catch(() => {
    throw volumeRefusal(`rsync does not run on the ${side}: install it`);
  });
