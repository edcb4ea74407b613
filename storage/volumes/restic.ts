import { randomUUID } from 'node:crypto';
import { chmod, chown, stat } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { errorText } from '../../domain/errors.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { type BackupPlan, resticEnvironment } from '../../domain/spec/backup-labels.ts';
import { extractInto } from './archive.ts';
import { feed, launch, type Launched, withPrograms } from './programs.ts';

interface Snapshot {
  readonly id: string;
  readonly tags?: readonly string[];
}

/** restic also keeps the snapshots of failed backups. Only those with this tag are restored. */
const complete = 'complete';
const host = '--host=natswarm';

const tagOf = ({ tags = [] }: Snapshot, name: string): string | undefined =>
  tags.find((tag) => tag.split('=')[0] === name)?.slice(name.length + 1);

/** The restic repository of one volume. */
export class Repository {
  readonly #env: Labels;
  readonly #volume: string;

  /** @param settings the text of the secret */
  constructor(settings: string, volume: string) {
    this.#env = resticEnvironment(settings, volume);
    this.#volume = volume;
  }

  /** Creates it if necessary, and clears the locks of interrupted runs. */
  async open(scope: AbortSignal): Promise<void> {
    await this.#run(['unlock'], scope).catch((error: unknown) =>
      this.#run(['init'], scope).catch((second: unknown) => {
        throw errorText(second).includes('already') ? error : second;
      }),
    );
  }

  /** Stores the files of `dir`, or the output of `dump`. Resolves with the ID for `commit`. */
  async save(
    method: BackupPlan['method'],
    dir: string,
    dump: Launched | undefined,
    scope: AbortSignal,
  ): Promise<string> {
    const { uid, gid, mode } = await stat(dir);
    const [run, source] = [
      randomUUID(),
      dump ? ['--stdin', '--stdin-filename=dump'] : ['--one-file-system', '.'],
    ];
    const tags = `--tag=run=${run},method=${method},root=${uid}:${gid}:${mode & 0o7777}`;
    const restic = this.#launch(['backup', host, tags, ...source], scope, dir);
    restic.stdout.resume();
    await (dump ? feed(dump, restic) : restic.done);
    return run;
  }

  /** Marks a backup as complete, and applies the retention. */
  async commit(run: string, keep: readonly string[], scope: AbortSignal): Promise<void> {
    await this.#run(['tag', `--tag=run=${run}`, `--add=${complete}`], scope);
    const all = await this.#snapshots(scope);
    const failed = all.filter((one) => tagOf(one, 'run') && tagOf(one, complete) === undefined);
    if (!all.some((one) => tagOf(one, 'run') === run && !failed.includes(one)))
      throw new Error('restic has stored no snapshot');
    if (failed.length > 0) await this.#run(['forget', ...failed.map(({ id }) => id)], scope);
    await this.#run(
      [
        'forget',
        '--prune',
        host,
        `--tag=${complete}`,
        '--group-by=host',
        ...keep.map((rule) => `--keep-${rule}`),
      ],
      scope,
    );
  }

  /** @param id the start of a snapshot's ID; '' for the latest */
  async restore(id: string, dir: string, targetVolume: string, scope: AbortSignal): Promise<void> {
    const snapshot = (await this.#snapshots(scope)).findLast(
      (one) => one.id.startsWith(id) && tagOf(one, complete) !== undefined,
    );
    if (snapshot === undefined)
      throw new Error(`volume ${this.#volume} has no complete backup ${id}`.trim());
    const method = tagOf(snapshot, 'method');
    if (method === 'dump' && targetVolume === this.#volume)
      throw new Error(
        `the backup is a dump, which cannot replace the volume's files: restore it to another volume with --source ${this.#volume}`,
      );
    await withPrograms(
      scope,
      (own): Promise<unknown> =>
        method === 'dump-tar'
          ? feed(
              this.#launch(['dump', '--no-lock', snapshot.id, '/dump'], own),
              extractInto(dir, own),
            )
          : this.#run(['restore', '--no-lock', snapshot.id, '--target', dir], own),
    );
    const [uid = 0, gid = 0, mode = 0o755] = tagOf(snapshot, 'root')?.split(':').map(Number) ?? [];
    await chown(dir, uid, gid);
    await chmod(dir, mode);
  }

  /** The oldest first. */
  async #snapshots(scope: AbortSignal): Promise<readonly Snapshot[]> {
    return JSON.parse(
      await this.#run(['snapshots', '--no-lock', '--json', host], scope),
    ) as Snapshot[];
  }

  async #run(args: readonly string[], scope: AbortSignal): Promise<string> {
    const { stdout, done } = this.#launch(args, scope);
    return (await Promise.all([text(stdout), done]))[0];
  }

  #launch(args: readonly string[], scope: AbortSignal, cwd = '/'): Launched {
    const restic = launch(['restic', '--quiet', '--no-cache', ...args], {
      cwd,
      scope,
      env: this.#env,
    });
    const done = restic.done.catch((error: unknown) => {
      // the URL of a repository may contain a password
      throw new Error(errorText(error).replaceAll(/\/\/[^\s/]*@/g, '//'));
    });
    return { ...restic, done };
  }
}
