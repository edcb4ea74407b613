import { existsSync } from 'node:fs';
import { lstat, mkdir, rename, rmdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { JobResult } from '../../actors/agent/ports/storage.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { compact } from '../../domain/common/compact.ts';
import { isDirectory } from '../../domain/orchestration/volume-placement/directories.ts';
import { directoryAt, singleFile } from '../../engine/directories.ts';
import type { EngineVolume } from '../../engine/docker-volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { removeMark } from '../../engine/move-marks.ts';
import {
  notePath,
  dataIdOf,
  isEmptyDir,
  newDataId,
  readNote,
  writeNote,
} from '../../engine/volume-notes.ts';
import {
  eraseVolume,
  plainVolume,
  requirePlain,
  requireSpace,
  stopTimeoutMs,
  untilUnused,
  volumeRefusal,
} from './engine-volumes.ts';
import { diskUsage, flushDisk, outputOf } from './programs.ts';
import { restoringFiles } from './sandbox.ts';
import { createStore, findStore, listStores } from './stores.ts';

/*
 * Replaces a volume's files only once the new ones are complete. A move, import or restore first fills a *spare*, a separate volume. An
 * *exchange* then swaps the files of the spare and of its *target*, so that the spare ends up with the replaced files.
 *
 * The daemon may crash during an exchange, and must then complete it. So the exchange keeps its state in notes, which are small values
 * stored beside a volume:
 * - `intent`, on the spare: the plan of an exchange that has begun.
 * - `transfer`, on the target: the ID of the last transfer that has displaced its files.
 * - `id`: the data ID, which names the contents and therefore moves with the files.
 * - `sent`: when the files were sent to another node in a move.
 * - `file`, on the spare: it holds a single bind-mounted file instead of a directory.
 */

/** A spare's labels: the name of its target volume, and the labels with which the exchange creates that volume if it is missing. */
const spareLabels = { target: 'natswarm.copy-of', labels: 'natswarm.copy-labels' } as const;

/** The plan of an exchange. It is written to the spare before the first change, so that an interrupted exchange can be completed. */
interface Intent {
  readonly transferId: string;
  readonly incomingId: string;
  readonly outgoingId: string;
  /** The note `sent` of the outgoing files, if they were the source of a move. */
  readonly sent?: string | undefined;
}

/**
 * Creates spares and exchanges them. The target need not exist before the exchange, so a failed transfer leaves no empty volume on which a
 * task could start.
 */
export class Spares {
  readonly #engine: EngineClient;
  /** A signal that never aborts, because an exchange that has begun is never abandoned. */
  readonly #forever = new AbortController().signal;
  #recovered: Promise<void> | undefined;

  constructor(engine: EngineClient) {
    this.#engine = engine;
  }

  /** Creates a spare for the target volume. An existing one is left as it is. */
  async create(name: string, targetName: string, labels: Labels): Promise<EngineVolume> {
    const Labels = {
      [spareLabels.target]: targetName,
      [spareLabels.labels]: JSON.stringify(labels),
    };
    await createStore(this.#engine, name, Labels);
    return this.get(name, targetName);
  }

  async get(name: string, targetName: string): Promise<EngineVolume> {
    const spare = await findStore(this.#engine, name);
    if (spare?.Labels?.[spareLabels.target] === targetName) return spare;
    throw volumeRefusal(`volume ${name}, which holds the incoming data, was removed`);
  }

  /** Recreates a spare empty, to discard what an interrupted attempt has written. */
  async renew(name: string, targetName: string, scope: AbortSignal): Promise<EngineVolume> {
    const labels = labelsIn(await this.get(name, targetName));
    await eraseVolume(this.#engine, name, scope);
    return this.create(name, targetName, labels);
  }

  /** Completes the exchanges that a crash has interrupted. No volume may be inspected before that. */
  recover(): Promise<void> {
    return (this.#recovered ??= this.#recover().catch((error: unknown) => {
      this.#recovered = undefined;
      throw error;
    }));
  }

  async #recover(): Promise<void> {
    const spares = (await listStores(this.#engine)).filter(
      ({ Labels }) => Labels?.[spareLabels.target],
    );
    // Failures are ignored here. A failed exchange is tried again, and reports its error, when the leader repeats its request.
    await Promise.allSettled(spares.map((spare) => this.#complete(spare)));
  }

  /**
   * Exchanges the contents of the spare and the target volume. Repeating the call for the same transfer does not exchange them back.
   * A refusal comes only before anything has changed. The result describes the target's new files, and its former files (`displaced`).
   */
  async exchange(
    name: string,
    targetName: string,
    transferId: string,
    scope: AbortSignal,
  ): Promise<JobResult> {
    if (!(await this.isExchanged(targetName, transferId))) {
      const spare = await this.get(name, targetName);
      if ((await readNote(spare, 'intent')) === undefined)
        await this.#begin(name, spare, targetName, transferId, scope);
    }
    const spare = await findStore(this.#engine, name);
    if (spare) await this.#complete(spare);
    const target = await plainVolume(this.#engine, targetName);
    return compact({
      dataId: await dataIdOf(target),
      isEmpty: await isEmptyDir(target.Mountpoint),
      displaced:
        spare &&
        compact({ dataId: await dataIdOf(spare), isEmpty: await isEmptyDir(spare.Mountpoint) }),
    });
  }

  async isExchanged(targetName: string, transferId: string): Promise<boolean> {
    const target = await findStore(this.#engine, targetName);
    return target !== undefined && (await readNote(target, 'transfer')) === transferId;
  }

  /** Runs all checks that may refuse the exchange, and then commits to it by writing the intent note. */
  async #begin(
    name: string,
    spare: EngineVolume,
    targetName: string,
    transferId: string,
    scope: AbortSignal,
  ): Promise<void> {
    const target = await findStore(this.#engine, targetName);
    if (target) requirePlain(targetName, target);
    if (isDirectory(targetName)) await requireSameKind(spare, target);
    await untilUnused(this.#engine, targetName, stopTimeoutMs, scope);
    await untilUnused(this.#engine, name, 0, scope);
    if (target && (await isOnOtherDisk(spare, target))) {
      const outgoing = await diskUsage(target.Mountpoint, scope);
      await requireSpace(spare.Mountpoint, outgoing);
      await requireSpace(target.Mountpoint, await diskUsage(spare.Mountpoint, scope));
    }
    const intent: Intent = {
      transferId,
      incomingId: (await dataIdOf(spare)) ?? newDataId(),
      outgoingId: (target && (await dataIdOf(target))) ?? newDataId(),
      sent: target && (await readNote(target, 'sent')),
    };
    await writeNote(spare, 'intent', JSON.stringify(intent));
  }

  /**
   * Carries out the exchange in the spare's intent note, if any. Each step can be repeated, and shows on the disk whether it is done:
   * - the spare's files are renamed to the directory `incoming`;
   * - the target's files are moved to the spare, and the target gets the note `transfer`;
   * - `incoming` becomes the target's directory, unless the previous step had to copy the incoming files there already;
   * - the notes `id` and `sent` follow their files, and the intent note is removed last.
   */
  async #complete(spare: EngineVolume): Promise<void> {
    const text = await readNote(spare, 'intent');
    if (text === undefined) return;
    const { transferId, incomingId, outgoingId, sent } = JSON.parse(text) as Intent;
    const targetName = spare.Labels?.[spareLabels.target] ?? '';
    await createStore(this.#engine, targetName, labelsIn(spare));
    const target = await (isDirectory(targetName)
      ? directoryAt(this.#engine, targetName)
      : plainVolume(this.#engine, targetName));
    const incoming = notePath(spare, `incoming-${transferId}`);
    const isFile = isDirectory(targetName) && (await holdsFile(spare));
    // These notes describe a bind mount's present directory, which is about to be replaced.
    for (const note of ['inode', 'started', 'origin']) await writeNote(target, note, undefined);

    const isTargetDisplaced = (await readNote(target, 'transfer')) === transferId;
    if (!isTargetDisplaced) {
      if (!existsSync(incoming)) await rename(spare.Mountpoint, incoming);
      await (isFile
        ? this.#swapFile(spare, target, incoming)
        : this.#displace(spare, target, incoming));
      await writeNote(target, 'transfer', transferId);
    }

    // An empty directory also counts as vacant, because a deploy may have created it after the target's files were moved away.
    const isVacant = !existsSync(target.Mountpoint) || (await isEmptyDir(target.Mountpoint));
    if (isVacant && existsSync(incoming)) {
      const isRenamed = await tryRename(incoming, target.Mountpoint);
      if (!isRenamed) await this.#mirror(incoming, target.Mountpoint);
    }

    await writeNote(target, 'id', incomingId);
    await writeNote(spare, 'id', outgoingId);
    await writeNote(spare, 'sent', sent);
    await writeNote(target, 'sent', undefined);
    await removeMark(target);
    await flushDisk(dirname(target.Mountpoint), this.#forever);
    await writeNote(spare, 'intent', undefined);
  }

  /**
   * Moves the target's files to the spare. If the target's directory cannot be renamed, such as a mount point, its files are copied to the
   * spare instead, and are then overwritten in place with the incoming files.
   */
  async #displace(
    spare: EngineVolume,
    { Mountpoint: target }: EngineVolume,
    incoming: string,
  ): Promise<void> {
    const outgoing = notePath(spare, 'outgoing');
    const hasSavedOldFiles = existsSync(spare.Mountpoint);
    if (!hasSavedOldFiles) {
      await mkdir(target, { recursive: true });
      if (!(await tryRename(target, spare.Mountpoint))) {
        await this.#mirror(target, outgoing);
        await rename(outgoing, spare.Mountpoint);
      }
    }
    // The target still exists if it could not be renamed.
    if (existsSync(target)) await this.#mirror(incoming, target);
  }

  /** Like `#displace`, for a single bind-mounted file: saves the old file in the spare, and copies the incoming file over it. */
  async #swapFile(
    spare: EngineVolume,
    { Mountpoint: target }: EngineVolume,
    incoming: string,
  ): Promise<void> {
    const copy = (from: string, to: string): Promise<unknown> =>
      outputOf(['cp', '-aT', '--remove-destination', '--', from, to], { scope: this.#forever });
    const outgoing = notePath(spare, 'outgoing');
    // Compose creates a directory in place of a missing file
    if (existsSync(target) && (await isEmptyDir(target))) await rmdir(target);
    const hasSavedOldFiles = existsSync(spare.Mountpoint);
    if (!hasSavedOldFiles) {
      await mkdir(outgoing, { recursive: true });
      if (existsSync(target)) await copy(target, join(outgoing, singleFile));
      await rename(outgoing, spare.Mountpoint);
    }
    await copy(join(incoming, singleFile), target);
  }

  /** Makes `to` an exact copy of `from` with rsync. This is the fallback for a rename, which cannot cross file systems. */
  async #mirror(from: string, to: string): Promise<void> {
    const scope = this.#forever;
    await mkdir(to, { recursive: true });
    await outputOf(['rsync', '-aHAXSI', '--numeric-ids', '--delete', './', `${to}/`], {
      cwd: from,
      scope,
      sandbox: {
        capabilities: restoringFiles(false),
        copiesAttributes: true,
        root: { volume: 'ro', paths: [['rw', to]] },
      },
    });
    await flushDisk(to, scope);
  }
}

const holdsFile = async (spare: EngineVolume): Promise<boolean> =>
  (await readNote(spare, 'file')) !== undefined;

/** Rejects unless the spare may replace the target: both must be files or both directories, unless the target is missing or empty. */
async function requireSameKind(
  spare: EngineVolume,
  target: EngineVolume | undefined,
): Promise<void> {
  const isFile = await holdsFile(spare);
  const incoming = await lstat(join(spare.Mountpoint, singleFile)).catch(() => undefined);
  if (isFile && !incoming?.isFile()) throw volumeRefusal('the snapshot lacks its file');
  if (target === undefined || (await isEmptyDir(target.Mountpoint))) return;
  if ((await stat(target.Mountpoint)).isFile() !== isFile)
    throw volumeRefusal(
      `${target.Mountpoint} is not a ${isFile ? 'file' : 'directory'}: move it away first`,
    );
}

const labelsIn = ({ Labels }: EngineVolume): Labels =>
  JSON.parse(Labels?.[spareLabels.labels] ?? '{}') as Labels;

const isOnOtherDisk = async (a: EngineVolume, b: EngineVolume): Promise<boolean> =>
  (await stat(a.Mountpoint)).dev !== (await stat(b.Mountpoint)).dev;

/** Renames a directory. Resolves with false if it is a mount point, or on another file system. */
const tryRename = (from: string, to: string): Promise<boolean> =>
  rename(from, to).then(
    () => true,
    (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EXDEV' && error.code !== 'EBUSY') throw error;
      return false;
    },
  );
