/** The lines after which nats-server writes no more until it restarts. They are anchored, because other lines quote what clients send. */
const fatalWriteErrors: readonly RegExp[] = [
  /^(RAFT|Filestore) \[[^\]]*\] Critical write error: /,
  /^JetStream (stream '[^']*'|cluster meta group) critical write error: /,
  /^JetStream (out of |file resource limits exceeded|failed to store .*no space left)/,
  /^File ?system permission denied while writing/,
];

/** Returns the innermost cause if a log line reports a fatal write error, such as `read-only file system`, and otherwise undefined. */
export const writeErrorIn = (line: string): string | undefined =>
  fatalWriteErrors.some((pattern) => pattern.test(line)) ? line.split(': ').at(-1) : undefined;
