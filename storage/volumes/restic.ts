import type { JobRun } from '../../actors/agent/ports/storage.ts';
import { errorText } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { Labels } from '../../domain/model/spec.ts';
import {
  type ResticSettings,
  resticSettings,
  withoutCredentials,
} from '../../domain/spec/restic-settings.ts';
import {
  completeSnapshots,
  snapshotTags,
  type StoredSnapshot,
  tagOf,
} from '../../domain/volumes/backups/snapshots.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import {
  exitCodeIn,
  isOutOfMemory,
  launch,
  type Launched,
  type LaunchOptions,
  readOutput,
  withPrograms,
} from './programs.ts';
import { resticPath, systemFiles, withRoots } from './restic-files.ts';
import { isHeldHere } from './restic-locks.ts';
import {
  followRestore,
  forbidden,
  fatalOpenError,
  type ListedSnapshot,
  resticErrorMessage,
  type StoredFile,
  storedFilesOf,
  type Summary,
  summaryOf,
  unwritable,
} from './restic-output.ts';
import { sharedLogin } from './restic-sftp.ts';
import {
  type Access,
  attributeRefused,
  readingFiles,
  restoringFiles,
  type Sandbox,
  touchingFiles,
} from './sandbox.ts';

/** All snapshots have the same hostname, whichever node has made them. */
const hostFlag = '--host=natswarm';
const noResponseText = 'the backup repository does not respond';
/** The timeout for opening, creating and unlocking a repository, in case its server does not respond at all. */
const listLimit = { ms: 120_000, why: noResponseText } as const;
const commitLimit = { ms: 600_000, why: noResponseText } as const;
/** restic's exit code for a snapshot without the files that it could not read. */
const unreadableExitCode = 3;
/** The sandbox for commands that touch no volume. */
const maintenanceSandbox: Sandbox = { capabilities: touchingFiles };
const locksReadMax = 16;
/** The time that another backup gets to finish creating the bucket, ms. */
const bucketCreationMs = 2_000;

export interface SaveOptions {
  readonly tags: readonly string[];
  /** A directory, or a function that writes to restic's stdin. restic stores nothing unless that function resolves. */
  readonly source: string | ((restic: Launched) => Promise<unknown>);
  /** The snapshot whose unchanged files need not be read. */
  readonly parent?: string | undefined;
  /** The backup fails after this long without progress. */
  readonly stallMs?: number;
  /** If set, a file with the same size and modification time as in the parent is not read, even if it has another inode. */
  readonly trustsTimes?: boolean;
}

export interface Saved extends Summary {
  /** Why the snapshot lacks some files, if it does. */
  readonly error: Error | undefined;
}

/** restic on another machine. */
export interface RemoteRestic {
  readonly path: string;
  readonly launch: typeof launch;
}

/** Reports whether an error of restic means that the repository does not exist. */
export const isAbsentRepository = (error: unknown): boolean =>
  /does not exist|Is there a repository/.test(errorText(error));

/** The running `restic init` calls, by repository location. A repository looks damaged until its creation has ended. */
const creations = new Map<string, Promise<unknown>>();

/**
 * The restic repository of one volume. The methods run restic as a sandboxed program. Call `open` first, because it selects the settings
 * that the other methods use.
 *
 * A backup then has three steps. `save` stores a snapshot. `commit` tags it as complete, and only then does it count as a backup, so an
 * interrupted run is never mistaken for one. `expire` finally deletes the snapshots that the retention no longer keeps.
 */
export class Repository {
  /**
   * The sets of restic's environment variables that the secret yields. The first is the current one. The others open a repository that
   * has an earlier password or name.
   */
  readonly #environments: ResticSettings['readings'];
  /** The PEM certificates of a private CA, or ''. */
  readonly #caCertificates: string;
  readonly #remote: RemoteRestic | undefined;
  /** The environment with which `open` has succeeded. */
  #env: Labels;
  /** restic's cache directory. Without one, restic requests each directory of a snapshot from the repository. */
  cache: string | undefined;

  /** @param settings the text of the secret */
  constructor(settings: string, volume: string, remote?: RemoteRestic) {
    this.#remote = remote;
    const { readings, roots } = resticSettings(settings, volume);
    this.#environments = readings;
    this.#caCertificates = roots;
    this.#env = readings[0];
  }

  get #location(): string {
    return this.#environments[0]['RESTIC_REPOSITORY'] ?? '';
  }

  /**
   * Opens the repository, or creates it if `mayCreate`, and resolves with its snapshots. It tries each of the secret's environments in
   * turn. If all fail, it rejects with the error of the first attempt.
   */
  open(scope: AbortSignal, mayCreate = false): Promise<readonly StoredSnapshot[]> {
    return withPrograms(
      scope,
      async (childScope) => {
        await creations.get(this.#location);
        let failure: unknown;
        for (const env of this.#environments) {
          this.#env = env;
          try {
            return await this.#snapshots(childScope, fatalOpenError);
          } catch (error) {
            failure ??= error;
          }
        }
        if (!mayCreate || childScope.aborted) throw failure;
        // Two concurrent creations damage a repository permanently. Another backup, such as the successor of a cancelled backup, may have
        // begun a creation meanwhile. In that case `open` starts over, which waits for that creation.
        if (creations.has(this.#location)) return this.open(childScope, true);
        this.#env = this.#environments[0];
        await this.#create(failure);
        return [];
      },
      listLimit,
    );
  }

  /**
   * Creates the repository. The creation outlasts its caller's scope, because restic neither opens nor creates a repository whose creation
   * was interrupted.
   * @param failure why the repository could not be opened
   */
  async #create(failure: unknown): Promise<void> {
    const init = (childScope: AbortSignal) => this.#init(childScope, isAbsentRepository(failure));
    const creation = withPrograms(new AbortController().signal, init, listLimit);
    creations.set(
      this.#location,
      Promise.allSettled([creation]).then(() => creations.delete(this.#location)),
    );
    await creation.catch((error: unknown) => {
      const text = errorText(error);
      if (text.includes('already contains keys'))
        throw new Error(
          `${withoutCredentials(this.#location)} has a key, but no config file, as after an interrupted creation. If it has no files below data/, delete it`,
        );
      // If the repository already exists, the error of opening it, such as a wrong password, is the one that helps.
      throw text.includes('already') ? failure : error;
    });
  }

  /**
   * Runs `restic init`, which also creates a missing bucket. If several backups do that at once, all but one fail, and a second attempt
   * finds the bucket. If both attempts fail, the first error is thrown, because the second error may only describe the first's leftovers.
   */
  async #init(scope: AbortSignal, mayRetry: boolean): Promise<void> {
    const attempt = (): Promise<string> => this.#run(['init'], scope, { giveUpOn: fatalOpenError });
    await attempt().catch(async (first: unknown) => {
      if (!mayRetry) throw first;
      await pause(systemClock, bucketCreationMs, scope);
      scope.throwIfAborted();
      await attempt().catch(() => Promise.reject(first));
    });
  }

  async #snapshots(scope: AbortSignal, giveUpOn?: RegExp): Promise<readonly StoredSnapshot[]> {
    const listed = JSON.parse(
      await this.#run(['snapshots', '--no-lock', '--json', hostFlag], scope, { giveUpOn }),
    ) as ListedSnapshot[] | null;
    return (listed ?? []).map(({ id, time, tags = [], summary }) => ({
      id,
      at: Date.parse(time),
      tags,
      bytes: summary?.total_bytes_processed,
      files: summary?.total_files_processed,
    }));
  }

  /** Clears the locks of interrupted runs. Does nothing if a lock belongs to a restic process that still runs on this host. */
  async unlock(scope: AbortSignal): Promise<void> {
    const clear = async (childScope: AbortSignal): Promise<void> => {
      const ids =
        (await this.#run(['list', 'locks', '--no-lock'], childScope)).match(/^\w+$/gm) ?? [];
      for (const id of ids.slice(0, locksReadMax)) {
        // The lock's holder may have removed the lock since it was listed.
        const lock = await this.#run(['cat', 'lock', '--no-lock', id], childScope).catch(
          () => '{}',
        );
        if (await isHeldHere(lock)) return;
      }
      if (ids.length > 0)
        await this.#run(['unlock'], childScope, {
          sandbox: { ...maintenanceSandbox, isAlone: true },
        });
    };
    await withPrograms(scope, clear, listLimit);
  }

  /** Stores a snapshot and resolves with its ID. The snapshot does not count as a backup until `commit`. */
  async save(options: SaveOptions, scope: AbortSignal): Promise<string> {
    const { id, error } = await this.saveLive(options, scope);
    if (error !== undefined) throw error;
    return id;
  }

  /**
   * Stores a snapshot of files that may vanish meanwhile. Unlike `save`, it returns the error about unreadable files instead of rejecting.
   */
  saveLive(options: SaveOptions, scope: AbortSignal): Promise<Saved> {
    const { tags, source, stallMs } = options;
    const why = `the backup has made no progress for ${(stallMs ?? 0) / 1_000} s`;
    return withPrograms(
      scope,
      async (childScope, extend) => {
        const isDir = typeof source === 'string';
        const restic = this.#launch(
          ['backup', '--json', hostFlag, `--tag=${tags.join()}`, ...sourceArgsOf(options)],
          {
            scope: childScope,
            giveUpOn: unwritable,
            sandbox: {
              capabilities: touchingFiles,
              copiesAttributes: isDir,
              ...this.#sandboxView('rw', isDir ? 'ro' : undefined),
            },
            ...(isDir && { cwd: source }),
          },
        );
        const written = isDir ? undefined : feed(restic, source);
        const ended = unreadableFilesError(restic);
        const [summary, error] = await Promise.all([summaryOf(restic, extend), ended, written]);
        if (summary === undefined) throw error ?? new Error('restic has stored no snapshot');
        return { ...summary, error };
      },
      { ms: stallMs, why },
    );
  }

  /** Lets `read` go through the files of a snapshot. */
  listFiles(
    id: string,
    read: (files: AsyncIterable<StoredFile>) => Promise<void>,
    scope: AbortSignal,
  ): Promise<void> {
    return withPrograms(
      scope,
      (childScope, extend) => {
        const restic = this.#launch(['--quiet', 'ls', '--json', '--no-lock', id], {
          scope: childScope,
        });
        restic.stdin.end();
        return read(storedFilesOf(restic, extend));
      },
      commitLimit,
    );
  }

  /**
   * Marks a snapshot as a complete backup, and adds `extraTags` to it. Resolves with all snapshots.
   * @param identityTags the snapshot's tags that name its run and its data
   */
  commit(
    id: string,
    identityTags: readonly string[],
    extraTags: readonly string[],
    scope: AbortSignal,
  ): Promise<readonly StoredSnapshot[]> {
    const run = tagOf({ tags: identityTags }, 'run');
    const hasCompleteRun = (stored: readonly StoredSnapshot[]): boolean =>
      completeSnapshots(stored).some((one) => tagOf(one, 'run') === run);
    return withPrograms(
      scope,
      async (childScope) => {
        // The exit code of `restic tag` proves nothing: an append-only server keeps the tagged copy but refuses to delete the original.
        await this.#run(
          ['tag', `--add=${[snapshotTags.complete, ...extraTags].join()}`, id],
          childScope,
        ).catch(() => undefined);
        const tagged = await this.#snapshots(childScope);
        if (hasCompleteRun(tagged)) return tagged;
        // Tagging has failed, so a receipt is stored instead: an almost empty snapshot whose tags declare the snapshot `id` complete.
        const tags = [...identityTags, ...extraTags, `${snapshotTags.receipt}=${id}`];
        await this.save({ tags, source: placeholder }, childScope);
        const stored = await this.#snapshots(childScope);
        if (!hasCompleteRun(stored)) throw new Error('the repository does not list the snapshot');
        return stored;
      },
      commitLimit,
    );
  }

  /** Removes snapshots, and checks the repository. Resolves with a warning if the removal fails, and rejects if the check fails. */
  async expire(ids: readonly string[], scope: AbortSignal): Promise<string | undefined> {
    const failure = await this.forget(ids, scope).then(
      () => undefined,
      (error: unknown) => `expired snapshots were not removed: ${errorText(error)}`,
    );
    // A successful prune has already verified what `restic check` would verify.
    if (failure !== undefined || ids.length === 0) await this.#check(scope);
    return failure;
  }

  /** Deletes snapshots and prunes their data. One call deletes at most `snapshotsListedMax` snapshots, and ignores further IDs. */
  async forget(ids: readonly string[], scope: AbortSignal): Promise<void> {
    if (ids.length > 0)
      await this.#run(
        ['forget', '--prune', ...ids.slice(0, limits.snapshotsListedMax)],
        scope,
      ).catch((error: unknown) => {
        // An append-only server refuses every deletion with status 403.
        throw forbidden.test(errorText(error)) ? new Error('the server refuses deletions') : error;
      });
  }

  /** Runs `restic check`. restic uploads nothing that its index lists, so a new snapshot may rely on a file that the storage has lost. */
  async #check(scope: AbortSignal): Promise<void> {
    await this.#run(['check', '--no-lock'], scope).catch((error: unknown) => {
      if (isOutOfMemory(error))
        throw new Error(`the snapshot is stored, but could not be checked: ${errorText(error)}`);
      throw new Error(
        `the repository does not pass its check, so the snapshot may not restore. If it is damaged, run "restic repair index" and "restic repair snapshots --forget", and back up again: ${errorText(error)}`,
      );
    });
  }

  /** Starts restic, which writes the stored output of a dump to its stdout. */
  dump(id: string, scope: AbortSignal): Launched {
    return this.#launch(['--quiet', 'dump', '--no-lock', id, '/dump'], {
      scope,
      sandbox: { capabilities: readingFiles, ...this.#sandboxView('ro') },
    });
  }

  /**
   * Restores a snapshot's files into the directory `cwd`.
   * @param hasProtectedAttributes grants `CAP_SYS_ADMIN`, which restic needs to set extended attributes such as `trusted.*`
   */
  async restore(
    id: string,
    cwd: string,
    { scope, onProgress }: JobRun,
    hasProtectedAttributes: boolean,
  ): Promise<void> {
    const help = await this.#run(['restore', '--help'], scope);
    // restic 0.14 lacks the flag
    const hasSparse = help.includes('--sparse');
    // versions before 0.18, which lack this flag, may skip a refused attribute silently
    const isRecent = help.includes('--include-xattr');
    const needsAdmin = hasProtectedAttributes || !isRecent;
    const flags = [
      isRecent ? '--json' : '--quiet',
      '--no-lock',
      ...(hasSparse ? ['--sparse'] : []),
    ];
    await withPrograms(scope, async (childScope) => {
      const restic = this.#launch(['restore', ...flags, id, '--target=.'], {
        scope: childScope,
        cwd,
        giveUpOn: needsAdmin ? undefined : attributeRefused,
        sandbox: { capabilities: restoringFiles(needsAdmin), ...this.#sandboxView('ro', 'rw') },
      });
      restic.stdin.end();
      await Promise.all([followRestore(restic, onProgress), restic.done]);
    });
  }

  /**
   * Returns the sandbox's view of the file system. With SFTP, restic sees everything, because the node's ssh configuration may name any
   * file.
   * @param repository restic's access to the repository, if that is a local directory
   * @param volume restic's access to the volume, if the command needs the volume
   */
  #sandboxView(repository: Access, volume?: Access): Pick<Sandbox, 'root' | 'hidesMounts'> {
    const { RESTIC_REPOSITORY: location = '', RESTIC_CACERT } = this.#env;
    if (location.startsWith('sftp:')) return { hidesMounts: volume !== undefined };
    const files = [...systemFiles, resticPath(), ...(RESTIC_CACERT ? [RESTIC_CACERT] : [])];
    const paths = files.map((file): [Access, string] => ['ro', file]);
    if (location.startsWith('/')) paths.push([repository, location]);
    if (this.cache) paths.push(['rw', this.cache]);
    return { root: { ...(volume && { volume }), paths, isOnline: true } };
  }

  #run(
    args: readonly string[],
    scope: AbortSignal,
    options: Partial<LaunchOptions> = {},
  ): Promise<string> {
    return withPrograms(scope, (childScope) =>
      readOutput(this.#launch(['--quiet', ...args], { ...options, scope: childScope })),
    );
  }

  #launch(args: readonly string[], options: LaunchOptions): Launched {
    const program = [
      ...(this.#caCertificates ? ['sh', '-c', withRoots] : []),
      this.#remote?.path ?? resticPath(),
    ];
    const sftp = sharedLogin(this.#env['RESTIC_REPOSITORY'] ?? '');
    const env = {
      ...this.#env,
      ...sftp.env,
      ROOTS: this.#caCertificates,
      RESTIC_PROGRESS_FPS: args[0] === '--quiet' ? '' : '2',
    };
    const cache = this.cache ? `--cache-dir=${this.cache}` : '--no-cache';
    const restic = (this.#remote?.launch ?? launch)([...program, cache, ...sftp.args, ...args], {
      cwd: '/',
      sandbox: maintenanceSandbox,
      ...options,
      env,
      name: 'restic',
    });
    const done = restic.done.catch((error: unknown) => {
      // The cause has only these two fields of the exit, because the program's output may contain credentials.
      const cause = { code: exitCodeIn(error), isOutOfMemory: isOutOfMemory(error) };
      throw new Error(withoutCredentials(resticErrorMessage(errorText(error))), { cause });
    });
    done.catch(() => undefined);
    return { ...restic, done };
  }
}

/** Returns the arguments that tell `restic backup` what to read: its stdin, or its working directory. */
function sourceArgsOf({ source, parent, trustsTimes }: SaveOptions): readonly string[] {
  if (typeof source !== 'string') return ['--stdin', '--stdin-filename=dump'];
  // `--force` reads every file. Without it, restic would choose a parent itself.
  const args = [parent ? `--parent=${parent}` : '--force'];
  if (trustsTimes) args.push('--ignore-inode');
  return [...args, '.'];
}

/** Waits for `restic backup` to exit. Resolves with its error if it only failed to read some files, and rejects for any other failure. */
const unreadableFilesError = ({ done }: Launched): Promise<Error | undefined> =>
  done.then(
    () => undefined,
    (error: Error) => (exitCodeIn(error) === unreadableExitCode ? error : Promise.reject(error)),
  );

/** Lets `source` write restic's input, and closes it. */
async function feed(
  restic: Launched,
  source: (restic: Launched) => Promise<unknown>,
): Promise<void> {
  await source(restic).catch(async (error: unknown) => {
    // restic's own failure explains a broken pipe
    if (!restic.stdin.writable) await restic.done;
    throw error;
  });
  restic.stdin.end();
}

/** Writes the content of a snapshot that exists only for its tags, because restic refuses to store nothing. */
export const placeholder = async ({ stdin }: Launched): Promise<unknown> => stdin.write('\n');
