/** The sender of a command, as events record it. */
export interface Sender {
  /** `client NAME`, or `node ID` for the Docker API of a node; absent for what natswarm did itself. */
  readonly by?: string;
  /** A client of that API: `user NAME`, `certificate FINGERPRINT NAME` or `tcp ADDRESS`. */
  readonly via?: string | undefined;
}

/** Splits a sender into kind and name, such as `client` and `ci`. The name may contain spaces. */
export const kindAndNameOf = (by: string): readonly string[] => by.split(/ (.*)/s, 2);

/** Formats a sender for display, such as `client ci`, `node h1, user alice` or `natswarm`. */
export function senderText(
  { by = 'natswarm', via }: Sender,
  hostnameOf: (nodeId: string) => string | undefined,
): string {
  const [kind = '', name = ''] = kindAndNameOf(by);
  const sender = [kind, hostnameOf(name) || name].filter(Boolean).join(' ');
  if (via === undefined) return sender;
  const [, fingerprint = '', owner = ''] = /^certificate (\S+) ?(.*)/s.exec(via) ?? [];
  if (fingerprint === '') return `${sender}, ${via}`;
  return `${sender}, certificate ${owner || fingerprint.slice(0, 12)}`;
}
