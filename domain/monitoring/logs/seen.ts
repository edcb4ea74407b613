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
    // A new stream begins with repeated lines. For each task, this holds the last line that was read earlier from its stdout and stderr.
    // An entry is deleted once the stream has caught up with it, so that a clock that later steps back hides no line.
    const marksToPass = new WeakMap<ReadProgress, ReadProgress['last']>();
    return (line) => {
      const { task, time, stream, text } = line;
      const marks = marksToPass.getOrInsertComputed(this.#progressOf(task, ''), initialMarks);
      const mark = marks[stream];
      const isRepeated = mark !== undefined && time <= mark.time;
      if (isRepeated) {
        const isMarkedLine = time === mark.time && text.length === mark.length;
        if (isMarkedLine) delete marks[stream];
        return false;
      }
      delete marks[stream];
      this.add(line);
      return true;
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

/** Returns the lines up to which a new stream of the task's log is dropped. */
function initialMarks({ first, last }: ReadProgress): ReadProgress['last'] {
  // If nothing was read from stdout or stderr, its lines up to the task's first line were left out by `--tail`, and stay left out.
  const start = { time: first, length: -1 };
  return { stdout: start, stderr: start, ...last };
}
