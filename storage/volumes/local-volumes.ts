import { statSync } from 'node:fs';
import { join } from 'node:path';
import type {
  ByteStream,
  JobResult,
  JobRun,
  VolumeStorage,
} from '../../actors/agent/ports/storage.ts';
import type { VolumeArchive, VolumeJob, VolumeOffer } from '../../bus/storage-bodies.ts';
import { listedSnapshots, type Snapshot } from '../../domain/volumes/backups/snapshots.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { DiskUsage, EngineDisks } from '../../domain/model/disks.ts';
import type { PathStorage } from '../../domain/model/host-path.ts';
import type { MoveMark, Observation, PathFacts } from '../../domain/model/volume-home.ts';
import { compact } from '../../domain/common/compact.ts';
import { isNodeLocal, isVolumeName } from '../../domain/spec/labels/volume.ts';
import { serverAddressIn } from '../../domain/volumes/discovery/devices.ts';
import { spareName } from '../../domain/orchestration/volume-placement/copies.ts';
import { isUnknownMove, outdatedText } from '../../domain/orchestration/volume-placement/marks.ts';
import { occupiedTargetText } from '../../domain/orchestration/volume-placement/overwrite.ts';
import { locate } from '../../engine/directories.ts';
import { type EngineVolume, listVolumes } from '../../engine/docker-volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { type EngineDirs, engineDirs } from '../../engine/engine-dirs.ts';
import { engineRootDir } from '../../engine/engine-facts.ts';
import { engineUsage } from '../../engine/engine-usage.ts';
import { readMark, removeMark, writeMark } from '../../engine/move-marks.ts';
import { dataIdOf, isEmptyDir, writeNote } from '../../engine/volume-notes.ts';
import { systemClock } from '../../lib/clock.ts';
import { disksAt } from '../disk-space.ts';
import { mountsBelow } from '../mounts.ts';
import { runImageJob } from '../recovery/image-jobs.ts';
import { archiveOf, receiveArchive } from './archive.ts';
import {
  creatorOf,
  directoryOf,
  eraseVolume,
  plainVolume,
  requirePlain,
  requireSpace,
  stopTimeoutMs,
  untilUnused,
  volumeRefusal,
} from './engine-volumes.ts';
import { ownerOf, setOwner } from './layout.ts';
import { PathClassifier } from './path-storage.ts';
import { diskUsage, flushDisk, outputOf, summarize } from './programs.ts';
import { Repository } from './restic.ts';
import { restoreSnapshot } from './restore.ts';
import { type PeerPorts, pullVolume, VolumeSender } from './rsync.ts';
import { requireSameMounts } from './same-files.ts';
import { withAttributeRetry } from './sandbox.ts';
import { Spares } from './spares.ts';
import { findStore } from './stores.ts';
import { VolumeObserver } from './volume-observer.ts';
import { VolumeSizes } from './volume-sizes.ts';

/** Where incoming data goes. It is written to `spare`, a second volume beside `volume`, and the files of the two are then exchanged. */
interface Destination {
  readonly spare: string;
  readonly volume: string;
  readonly transferId: string;
}

type JobOf<Do> = Extract<VolumeJob, { do: Do }>;

/**
 * The spare suffix and transfer ID for a transfer that an earlier version began. Such a transfer names no spare, and such a move has no
 * separate `activate` step. The node therefore chooses the spare's name itself, and erases the spare at the end, as the leader expects.
 */
const legacyTransferId = 'incoming';

/**
 * Measures, moves, imports, restores and erases this node's local volumes and tracked directories (bind-mounted host paths), at the
 * leader's request.
 *
 * A move, import or restore is a *transfer*, which the leader drives step by step through `run`. Incoming data never goes into the volume
 * itself. It fills a *spare*, a second volume, and only the last step exchanges the files of the two. An earlier failure therefore leaves
 * the volume unchanged. The source node of a move serves its files after `offer`, and afterwards its copy gets a `mark` as outdated.
 */
export class LocalVolumes implements VolumeStorage {
  readonly sender: VolumeSender;
  /** The port of the listener through which `sender` serves other nodes. */
  port: number | undefined;
  readonly #engine: EngineClient;
  readonly #peers: PeerPorts;
  readonly #spares: Spares;
  readonly #paths: PathClassifier;
  readonly #sizes = new VolumeSizes(systemClock, (dir) => diskUsage(dir, this.#neverAborted));
  readonly #observer: VolumeObserver;
  /** The streams of the imports that wait for their upload, by volume name. `open` hands each stream out once. */
  readonly #imports = new Map<string, ByteStream>();
  /** The spares of the moves that this process has prepared. The spare of any other move may have been damaged by a power failure. */
  readonly #intactSpares = new Set<string>();
  readonly #neverAborted = new AbortController().signal;
  #cachedDirs: { readonly dirs: EngineDirs; readonly until: number } | undefined;
  /** The running query for the disk usage, which concurrent callers share. */
  #pendingUsage: Promise<DiskUsage> | undefined;

  constructor(engine: EngineClient, peers: PeerPorts) {
    this.#engine = engine;
    this.#peers = peers;
    this.#spares = new Spares(engine);
    this.#paths = new PathClassifier(engine);
    this.#observer = new VolumeObserver(engine, this.#sizes);
    this.sender = new VolumeSender(peers.memberOf);
  }

  /** Lists the named volumes as `[name, isShared, device?, server address?]`. Anonymous volumes, named by 64 hex digits, are omitted. */
  async list(): ReturnType<VolumeStorage['list']> {
    await this.#spares.recover();
    return (await listVolumes(this.#engine))
      .filter(({ Name }) => isVolumeName(Name) && !/^[0-9a-f]{64}$/.test(Name))
      .map(({ Name, Driver, Options }) => {
        const isShared = !isNodeLocal(Driver, Options);
        const device = Options?.['device'] ?? '';
        const serverAddress = serverAddressIn(Options);
        if (!device && !serverAddress) return [Name, isShared];
        if (serverAddress === undefined) return [Name, isShared, device];
        return [Name, isShared, device, serverAddress];
      });
  }

  async creators(): ReturnType<VolumeStorage['creators']> {
    await this.#spares.recover();
    return (await listVolumes(this.#engine, { driver: ['local'] })).flatMap((volume) => {
      const creator = creatorOf(volume);
      return creator && isVolumeName(volume.Name) ? [[volume.Name, creator] as const] : [];
    });
  }

  /** Resolves with the space on the engine's disks. Its directories are cached for ten minutes, because querying them is expensive. */
  async space(): Promise<EngineDisks> {
    if (this.#cachedDirs === undefined || performance.now() > this.#cachedDirs.until)
      this.#cachedDirs = {
        dirs: await engineDirs(this.#engine, this.#neverAborted),
        until: performance.now() + 600_000,
      };
    return disksAt(this.#cachedDirs.dirs);
  }

  usage(): Promise<DiskUsage> {
    this.#pendingUsage ??= engineUsage(this.#engine).finally(() => {
      this.#pendingUsage = undefined;
    });
    return this.#pendingUsage;
  }

  /** Reports a volume's size and state. Like `list` and `run`, it first completes any exchange that a crash has interrupted. */
  async measure(name: string): Promise<Observation> {
    await this.#spares.recover();
    return this.#observer.observe(name);
  }

  /** Reports on a host path. The report is empty for a path that natswarm must not touch or cannot see, which is left to the engine. */
  locate(path: string): Promise<PathFacts> {
    return requireSameMounts(path)
      .then(() => locate(this.#engine, path))
      .catch(() => ({}));
  }

  classify(path: string): Promise<PathStorage> {
    return this.#paths.classify(path);
  }

  /**
   * Lets the target node of a move pull a volume, and resolves with the port to pull from. The final pass waits until no container uses
   * the volume. The data ID names the volume's contents, so it shows whether the volume was recreated between two passes.
   */
  async offer(offer: VolumeOffer): Promise<number> {
    if (this.port === undefined)
      throw volumeRefusal('the source does not listen for other nodes (--image-port)');
    if (offer.isFinal)
      await untilUnused(this.#engine, offer.volume, stopTimeoutMs, this.#neverAborted);
    const volume = await plainVolume(this.#engine, offer.volume);
    const dataId = await dataIdOf(volume);
    const expectedDataId = offer.dataId ?? dataId;
    if (dataId !== expectedDataId)
      throw volumeRefusal(`volume ${offer.volume} was deleted and created again during the move`);
    const mark = await readMark(volume);
    // A mark says that the data has moved to another node. If that move is later than any that the leader knows, this copy is outdated.
    if (isUnknownMove(mark, offer.movedAt)) throw volumeRefusal(outdatedText(offer.volume, mark));
    // Notes are small values stored beside a volume. This one allows a later check of whether the files changed after the final pass.
    if (offer.isFinal) await writeNote(volume, 'sent', `${Date.now()}`);
    this.sender.offer({ ...offer, ...compact({ dataId }) }, directoryOf(offer.volume, volume));
    return this.port;
  }

  /** Records on this node's disk that the volume's data has moved to another node. */
  async mark(name: string, mark: MoveMark): Promise<void> {
    if (!(await writeMark(await plainVolume(this.#engine, name), mark)))
      throw volumeRefusal(`volume ${name} has other data now`);
  }

  /** Removes the volume's move mark, unless the mark is from a later move than the last move that the leader knows (`movedAt`). */
  async unmark(name: string, movedAt: number): Promise<void> {
    const volume = await findStore(this.#engine, name);
    if (volume && !isUnknownMove(await readMark(volume), movedAt)) await removeMark(volume);
  }

  async snapshots(
    volume: string,
    settings: string,
    scope: AbortSignal,
  ): Promise<readonly Snapshot[]> {
    return listedSnapshots(await new Repository(settings, volume).open(scope));
  }

  /** Opens the tar stream of a volume's import or export. `snapshot` is an export that tolerates running containers. */
  async open({ volume, use }: VolumeArchive): Promise<ByteStream> {
    if (use === 'export') await untilUnused(this.#engine, volume, 0, this.#neverAborted);
    if (use !== 'import') {
      const dir = directoryOf(volume, await findStore(this.#engine, volume));
      if (statSync(dir).isFile()) throw volumeRefusal(`${dir} is a file: copy it from its node`);
      return archiveOf(dir, use === 'snapshot');
    }
    const stream = this.#imports.get(volume);
    if (stream === undefined) throw new Error(`no import of volume ${volume} waits here`);
    this.#imports.delete(volume);
    return stream;
  }

  /**
   * Runs one step of a transfer. `name` is the spare if the job has a `target`, and otherwise the volume itself.
   * - `inspect` measures the source of a move, and `prepare` creates the spare on the target node.
   * - `pull`, `import` and `restore` fill the spare: from another node, an uploaded archive, or a backup.
   * - `activate` exchanges the spare's files with the volume's files.
   * - `remove` erases a volume and its spare.
   */
  async run(name: string, job: VolumeJob, run: JobRun): Promise<JobResult> {
    const { scope } = run;
    const to: Destination = job.target
      ? { spare: name, ...job.target }
      : { spare: spareName(name, legacyTransferId), volume: name, transferId: legacyTransferId };
    await this.#spares.recover();
    this.sender.withdraw(name);
    this.#sizes.forget(name);
    const presentDir =
      job.do === 'remove' ? undefined : (await findStore(this.#engine, to.volume))?.Mountpoint;
    switch (job.do) {
      case 'inspect':
        return this.#inspect(name, scope);
      case 'prepare':
        return this.#prepare(to, job, scope);
      case 'pull':
        return this.#pull(to, job, run);
      case 'import':
        return this.#import(to, presentDir, run);
      case 'restore':
        return this.#restore(to, presentDir, job, run);
      case 'activate':
        return this.#activate(to, scope);
      case 'save-image':
      case 'load-image':
        return runImageJob(this.#engine, job, scope);
      case 'remove':
        await eraseVolume(this.#engine, name, scope, job);
        await eraseVolume(this.#engine, to.spare, scope);
        for (const one of [name, to.spare]) this.#intactSpares.delete(one);
        return {};
    }
  }

  async #inspect(name: string, scope: AbortSignal): Promise<JobResult> {
    const volume = await plainVolume(this.#engine, name);
    const dir = directoryOf(name, volume);
    const at = Date.now();
    await requireRsync('source', scope);
    // Later passes find changes by file times. A write through mmap updates the times only if the page was clean, so flush all pages.
    await flushDisk(dir, scope);
    const summary = await summarize(dir, scope);
    return {
      facts: compact({
        at,
        labels: volume.Labels ?? {},
        ...summary,
        dataId: await dataIdOf(volume),
      }),
    };
  }

  /** Checks that this node can receive the data without overwriting any by accident, and creates an empty spare. */
  async #prepare(to: Destination, job: JobOf<'prepare'>, scope: AbortSignal): Promise<JobResult> {
    const engine = this.#engine;
    await requireSpace(join(await engineRootDir(engine, scope), 'volumes'), job.bytes);
    if (job.isMove) await requireRsync('target', scope);
    const target = await findStore(engine, to.volume);
    if (target) requirePlain(to.volume, target);
    const isEmpty = target === undefined || (await isEmptyDir(directoryOf(to.volume, target)));
    if (!isEmpty && !job.mayOverwrite) {
      const summary = await summarize(directoryOf(to.volume, target), scope);
      // Only a move has a source volume that the message can compare with the target.
      const defaultSource = job.isMove ? {} : undefined;
      const { hostname, source = defaultSource } = job;
      throw volumeRefusal(occupiedTargetText(to.volume, { ...summary, hostname }, source));
    }
    // A file system that is mounted inside the target would move into the spare, and be erased with it.
    // Only a tracked directory, which is recognized by its `Notes`, is checked for that.
    const [mounted] = target?.Notes ? await mountsBelow(target.Mountpoint) : [];
    if (mounted) throw volumeRefusal(`${mounted} is another file system: unmount it first`);
    if (job.isMove) await untilUnused(engine, to.volume, 0, scope);
    if (target) await writeNote(target, 'transfer', undefined);
    await eraseVolume(engine, to.spare, scope);
    await this.#spares.create(to.spare, to.volume, job.labels);
    if (job.isMove) this.#intactSpares.add(to.spare);
    return { isEmpty };
  }

  /** Copies the volume from the source node into the spare, in one rsync pass. */
  async #pull(to: Destination, job: JobOf<'pull'>, run: JobRun): Promise<JobResult> {
    const isLegacyTransfer = to.transferId === legacyTransferId;
    // If an earlier version of this node began the move, the spare may not exist yet.
    const spare = await (isLegacyTransfer
      ? this.#spares.create(to.spare, to.volume, {})
      : this.#spares.get(to.spare, to.volume));
    await untilUnused(this.#engine, to.spare, 0, run.scope);
    // After a restart, a power failure may have damaged the files of earlier passes, so rsync must compare their contents.
    const isSuspect = !this.#intactSpares.has(to.spare);
    const pull = { ...job, ...run, volume: to.volume, dir: spare.Mountpoint, isSuspect };
    const dataId = await pullVolume(this.#peers, pull);
    if (!job.isFinal) return {};
    this.#intactSpares.delete(to.spare);
    await writeNote(spare, 'id', dataId);
    return isLegacyTransfer ? this.#activate(to, run.scope) : {};
  }

  /**
   * Fills the spare from a tar archive that a client uploads.
   * @param presentDir the directory of the volume that is to be replaced, if that exists
   */
  #import(to: Destination, presentDir: string | undefined, run: JobRun): Promise<JobResult> {
    return this.#fillSpare(to, run.scope, async ({ Mountpoint }) => {
      // An archive need not have an entry for its root directory, so the spare starts with the owner of the volume that it replaces.
      if (presentDir) await setOwner(Mountpoint, await ownerOf(presentDir));
      await receiveArchive(Mountpoint, run, (stream) => this.#imports.set(to.volume, stream));
      return {};
    });
  }

  /** Fills the spare from a backup. If the backup has protected extended attributes, a second attempt starts over with more privileges. */
  #restore(
    to: Destination,
    presentDir: string | undefined,
    job: JobOf<'restore'>,
    run: JobRun,
  ): Promise<JobResult> {
    const { scope } = run;
    const request = { ...run, job, volume: to.volume, presentDir };
    return this.#fillSpare(to, scope, (spare) =>
      withAttributeRetry(async (hasProtectedAttributes) => {
        if (hasProtectedAttributes) await this.#spares.renew(to.spare, to.volume, scope);
        return restoreSnapshot({ ...request, spare, hasProtectedAttributes });
      }),
    );
  }

  /** Empties the spare, lets `fill` write an import or a restore into it, and flushes it to the disk. */
  async #fillSpare(
    to: Destination,
    scope: AbortSignal,
    fill: (spare: EngineVolume) => Promise<JobResult>,
  ): Promise<JobResult> {
    const spare = await this.#spares.renew(to.spare, to.volume, scope);
    try {
      const result = await fill(spare);
      await flushDisk(spare.Mountpoint, scope);
      return result;
    } catch (error) {
      if (to.transferId === legacyTransferId && !scope.aborted)
        await eraseVolume(this.#engine, to.spare, scope);
      throw volumeRefusal(errorText(error));
    } finally {
      this.#imports.delete(to.volume);
    }
  }

  /** Exchanges the spare's files with the volume's, which puts the incoming data into use. */
  async #activate(to: Destination, scope: AbortSignal): Promise<JobResult> {
    const result = await this.#spares.exchange(to.spare, to.volume, to.transferId, scope);
    for (const name of [to.volume, to.spare]) this.#sizes.forget(name);
    if (to.transferId === legacyTransferId) await eraseVolume(this.#engine, to.spare, scope);
    return result;
  }
}

const requireRsync = (side: string, scope: AbortSignal): Promise<unknown> =>
  outputOf(['rsync', '--version'], { scope }).catch(() => {
    throw volumeRefusal(`rsync does not run on the ${side}: install it`);
  });
