type Read<T> = () => T | undefined | Promise<T>;

/** A gauge: a value of this process that is computed only when it is read. */
class Reading<T = number> {
  #read: Read<T> | undefined;

  /** Sets the function that returns the value. */
  from(read: Read<T>): void {
    this.#read = read;
  }

  /** Returns the current value, or undefined if no source is set or it fails. */
  async now(): Promise<T | undefined> {
    try {
      return await this.#read?.();
    } catch {
      return undefined;
    }
  }
}

/** The gauges of this process. */
export const readings = {
  /** How often the leader has changed since the cluster was created. */
  leaderChanges: new Reading(),
  /** Connections to this manager's bus. */
  busConnections: new Reading(),
  /** Commands and plans that wait for the leader. */
  commandsQueued: new Reading(),
  /** Tasks whose newest status the leader has not acknowledged. */
  statusesQueued: new Reading(),
  /** Why this manager's nats-server has stopped writing. */
  writeError: new Reading<{ readonly nodeId: string; readonly error: string }>(),
  /** What the tasks of each service use on this node. */
  serviceUsage: new Reading<
    readonly {
      readonly name: string;
      readonly stack: string;
      readonly tasks: number;
      readonly used: { readonly cpu: number; readonly memory: number };
    }[]
  >(),
} as const;
