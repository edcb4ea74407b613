import type { Task } from '../../../domain/model/objects.ts';
import { backupPlanOf } from '../../../domain/spec/backup-labels.ts';
import type { SimVolumes } from './volumes.ts';

/** The backup repositories of all volumes, in memory. */
export class SimRepositories {
  readonly #snapshots: { readonly volume: string; readonly text: string }[] = [];

  texts(volume?: string): readonly string[] {
    return this.#snapshots.flatMap((one) =>
      (volume ?? one.volume) === one.volume ? one.text : [],
    );
  }

  accepts(task: Task, { data }: SimVolumes): boolean {
    return data.has(backupPlanOf(task.spec)?.volume ?? '');
  }

  /** Returns what it has read. */
  save(task: Task, { data }: SimVolumes): string {
    const volume = backupPlanOf(task.spec)?.volume ?? '';
    const text = data.get(volume) ?? '';
    this.#snapshots.push({ volume, text });
    return text;
  }

  read(volume: string, snapshot: string): string | undefined {
    return snapshot === '' ? this.texts(volume).at(-1) : undefined;
  }
}
