import { strict as assert } from 'node:assert';
import type { VolumeStorage } from '../../../actors/agent/ports/storage.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { isWanted } from '../../../domain/common/task-state.ts';
import { isDirectory } from '../../../domain/orchestration/volume-placement/directories.ts';
import type { SimRepositories } from '../world/repositories.ts';
import type { SimVolumes } from '../world/volumes.ts';

/** Containers only append unique words, so a text that begins with another is a complete, newer copy of it. */
const covers = (texts: Iterable<string>, text: string): boolean =>
  text === '' || [...texts].some((one) => one.startsWith(text));

/** Judges by the contents of disks and repositories, and by what the user has asked for. It never reads natswarm's records. */
export class DataOracle {
  readonly #disks: ReadonlyMap<string, SimVolumes>;
  readonly #repositories: SimRepositories;
  readonly #isUp: (nodeId: string) => boolean;
  /** Contents whose loss the user has accepted. */
  readonly #accepted = new Set<string>();
  /** For each volume, the contents on which a task may start. */
  readonly #expected = new Map<string, readonly string[]>();
  readonly #split = new Set<string>();
  readonly #transfers = new Map<string, { failed(): void; succeeded(): void }>();
  #violation: string | undefined;

  constructor(
    disks: ReadonlyMap<string, SimVolumes>,
    repositories: SimRepositories,
    isUp: (nodeId: string) => boolean,
  ) {
    this.#disks = disks;
    this.#repositories = repositories;
    this.#isUp = isUp;
  }

  acceptLoss(text = ''): void {
    this.#accepted.add(text);
  }

  /** Several replicas without a policy mount this volume, so each node has its own data. */
  allowSplit(name: string): void {
    this.#split.add(name);
  }

  /** The user has chosen other data for the volume. */
  expect(name: string, texts: readonly string[]): void {
    this.#expected.set(name, texts);
  }

  /** @param results what the volume may contain afterwards, if the user has asked for other data */
  transferBegan(name: string, to: string, results?: () => readonly string[]): void {
    const disk = this.#disks.get(to);
    const before = disk?.data.get(name) ?? '';
    this.#transfers.set(name, {
      succeeded: () => results && this.expect(name, results()),
      failed: () => {
        const isKept = covers(this.#textsOn(to), before) || disk?.deleted.has(before);
        if (!isKept && this.#disks.has(to))
          this.#violation ??= `a failed transfer has destroyed the old copy of ${name} on ${to}`;
      },
    });
  }

  transferEnded(name: string, error: string | undefined): void {
    this.#transfers.get(name)?.[error === undefined ? 'succeeded' : 'failed']();
    this.#transfers.delete(name);
  }

  /**
   * No replica starts without its data, or beside its own predecessor, unless the user has chosen that.
   * @param writers how many containers of its slot run on the volume now
   */
  started({ nodeId, serviceLabels, desired }: Task, name: string, writers: number): void {
    const expected = this.#expected.get(name);
    const isChosen = ['prefer', 'any'].includes(serviceLabels['natswarm.volumes'] ?? '');
    if (isChosen && !isDirectory(name)) return;
    if (writers > 1) this.#violation ??= `two tasks of one slot write to ${name} on ${nodeId}`;
    if (!expected || !isWanted(desired) || this.#split.has(name)) return;
    const text = this.#disks.get(nodeId)?.data.get(name) ?? '';
    if (!expected.includes(text))
      this.#violation ??= `a task has started on ${text ? 'other data' : 'an empty volume'}: ${name} on ${nodeId}`;
  }

  written({ nodeId, desired }: Task, name: string, before: string): void {
    if (this.#expected.get(name)?.includes(before) ?? isWanted(desired))
      this.expect(name, [this.#disks.get(nodeId)?.data.get(name) ?? '']);
  }

  /** A backup stores the volume's content, and expires only snapshots of the same data. */
  backUp(save: () => string): void {
    const before = this.#repositories.texts();
    const text = save();
    const after = this.#repositories.texts();
    const firstWord = (one: string): string => one.slice(0, one.indexOf(';'));
    const displaced = before.find(
      (one) => one !== '' && !after.includes(one) && firstWord(one) !== firstWord(text),
    );
    if (!after.includes(text)) this.#violation ??= 'a completed backup is not in the repository';
    if (displaced) this.#violation ??= 'a backup has expired a snapshot of other data';
  }

  /** Checks what each job of the node erases. */
  watched(nodeId: string, disk: SimVolumes): VolumeStorage {
    const { list, space, usage, measure, locate, classify, offer, mark, unmark, snapshots } = disk;
    const run: VolumeStorage['run'] = (name, job, given) => {
      const before = this.#textsOn(nodeId);
      return disk.run(name, job, given).finally(() => {
        const reachable = [...this.#disks.keys()].filter(this.#isUp);
        const rest = [...reachable.flatMap((id) => this.#textsOn(id)), ...this.#accepted];
        const lost = before.find((text) => !covers([...rest, ...this.#repositories.texts()], text));
        if (lost === undefined) return;
        const isDeleted = [...this.#disks.values()].some(({ deleted }) => covers(deleted, lost));
        const why = isDeleted ? 'a user has deleted the newer one' : 'no newer one is reachable';
        this.#violation ??= `${job.do} has erased ${name} on ${nodeId}, although ${why}`;
      });
    };
    return {
      list,
      creators: disk.creators,
      space,
      usage,
      measure,
      locate,
      classify,
      offer,
      mark,
      unmark,
      snapshots,
      run,
    };
  }

  /** Throws the first violation. The reconcilers would swallow it where it occurs. */
  conclude(): void {
    if (this.#violation !== undefined) assert.fail(this.#violation);
  }

  #textsOn(nodeId: string): readonly string[] {
    return [...(this.#disks.get(nodeId)?.data.values() ?? [])];
  }
}
