type Read = () => number | Promise<number>;

/** A number of this process that is read only when somebody wants to know. */
class Reading {
  #read: Read | undefined;

  /** Sets the function that returns the number. */
  from(read: Read): void {
    this.#read = read;
  }

  /** Undefined if no part has the number, or if that part does not answer. */
  async now(): Promise<number | undefined> {
    try {
      return await this.#read?.();
    } catch {
      return undefined;
    }
  }
}

/** The instance of this process. */
export const readings = {
  /** How often the leader has changed since the cluster was created. */
  leaderChanges: new Reading(),
  /** Connections to this manager's bus. */
  busConnections: new Reading(),
  /** Commands and plans that wait for the leader. */
  commandsQueued: new Reading(),
  /** Tasks whose newest status the leader has not acknowledged. */
  statusesQueued: new Reading(),
} as const;
