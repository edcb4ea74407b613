import type { TaskLine } from './merge.ts';

interface ReadProgress {
  /** The time of the first line that was read; empty if the log was read from its start. */
  readonly first: string;
  readonly last: Partial<Record<TaskLine['stream'], Mark>>;
}
/** Identifies a line. Several lines may have the same time, and their length distinguishes most of them without storing their text. */
interface Mark {
  readonly time: string;
  readonly length: number;
}

/** Tracks how far each task's log has been read, to drop the lines that a later stream repeats. It never compares two nodes' clocks. */
export class SeenLines {
  readonly #tasks = new Map<string, ReadProgress>();

  add({ task, time, stream, text }: TaskLine): void {
    this.#progressOf(task, time).last[stream] = { time, length: text.length };
  }

  /** Returns the time of the task's newest line that was read, if there is one. */
  lastTimeOf(task: string): string | undefined {
    const marks = Object.values(this.#tasks.get(task)?.last ?? {});
    return marks
      .map(({ time }) => time)
      .toSorted()
      .at(-1);
  }

  /** Returns a filter for a new stream, which passes the lines after those that were added, and adds them. */
  filter(): (line: TaskLine) => boolean {
    /** For each task, the marks that the stream has yet to pass. After that, even a clock that steps back hides no line. */
    const ahead = new WeakMap<ReadProgress, ReadProgress['last']>();
    return (line) => {
      const { task, time, stream, text } = line;
      const seen = this.#progressOf(task, '');
      const marks = ahead.getOrInsertComputed(seen, (): ReadProgress['last'] => {
        // if none of a stream's lines was read, its old ones are those that a tail has left out
        const start = { time: seen.first, length: -1 };
        return { stdout: start, stderr: start, ...seen.last };
      });
      const mark = marks[stream];
      const isOld = mark !== undefined && time <= mark.time;
      // The stream has caught up when it reaches the marked line itself, or a newer one.
      if (!isOld || (time === mark.time && text.length === mark.length)) delete marks[stream];
      if (!isOld) this.add(line);
      return !isOld;
    };
  }

  #progressOf(task: string, first: string): ReadProgress {
    return this.#tasks.getOrInsertComputed(task, () => ({ first, last: {} }));
  }

  /** Forgets all tasks except these. */
  keep(tasks: { has(id: string): boolean }): void {
    for (const id of this.#tasks.keys()) if (!tasks.has(id)) this.#tasks.delete(id);
  }
}
