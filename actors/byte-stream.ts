/** A bidirectional byte stream. Each direction can be closed separately. */
export interface ByteStream {
  /** Yields the other side's bytes until it ends its direction. Throws when the connection is lost. */
  readonly incoming: AsyncIterable<Uint8Array>;
  /** Writes data, and resolves when the stream can accept more. */
  write(data: Uint8Array): Promise<void>;
  /** Closes the outgoing direction, and resolves when the end has been sent. */
  end(): Promise<void>;
  /** Closes both directions at once. */
  close(): void;
}
