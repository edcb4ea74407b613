/**
 * A "key" is a stored client that reaches the swarm through sshd instead of the bus. Each manager has a line for it in root's
 * `authorized_keys`, whose forced command names the client's ID. So the line alone grants nothing once the client is removed.
 */
import { shellWord } from '../../common/shell.ts';
import type { Client, ClientSpec } from '../../model/client.ts';
import { invalid } from '../../spec/faults.ts';
import type { View } from '../../store/view.ts';

/** An Ed25519 key without options or a comment. Nothing else may reach `authorized_keys`. */
const publicKeyForm = /^ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI[\w+/]{43}$/;

/** The stacks that a key's permissions name. It may also view the stack that it ships to. */
export interface KeyStacks {
  readonly ship: string | undefined;
  readonly view: readonly string[];
}

export function stacksOf(allow: readonly string[]): KeyStacks {
  const named = (prefix: string): readonly string[] =>
    allow.flatMap((word) => (word.startsWith(prefix) ? word.slice(prefix.length) : []));
  return { ship: named('ship:')[0], view: [...new Set([...named('ship:'), ...named('view:')])] };
}

/** Throws unless a key may have these permissions. */
export function checkKeyPermissions(allow: readonly string[]): void {
  if (allow.length === 0 || !allow.every((word) => /^(?:view|ship):/.test(word)))
    throw invalid('an SSH key can have only the permissions view:STACK and ship:STACK');
  if (new Set(allow.filter((word) => word.startsWith('ship:'))).size > 1)
    throw invalid('an SSH key can ship to only one stack; create a key for each');
}

export const keysOf = (view: View): readonly Client[] =>
  [...view.list('client')].filter(({ spec }) => spec.PublicKey !== undefined);

/** Throws unless the spec describes a new key. sshd uses the first line for a public key, so two clients cannot share one. */
export function checkKey(view: View, { Allow, PublicKey = '' }: ClientSpec): void {
  checkKeyPermissions(Allow);
  if (!publicKeyForm.test(PublicKey))
    throw invalid('PublicKey must be "ssh-ed25519 BASE64", without a comment');
  if (keysOf(view).some(({ spec }) => spec.PublicKey === PublicKey))
    throw invalid('another client has this public key');
}

/** The argument of `natswarm` that serves one SSH session of a key. */
export const keySessionCommand = 'key-session';

const optionsOf = (id: string, socket: string): string =>
  `restrict,command="natswarm ${keySessionCommand} ${id} ${shellWord(socket)}"`;

/** Returns the key's line for `authorized_keys`. `restrict` forbids a terminal and all forwarding, which would reach the daemon's socket. */
export const authorizedLineOf = ({ id, spec }: Client, socket: string): string =>
  `${optionsOf(id, socket)} ${spec.PublicKey} natswarm:${spec.Name}`;

/** Reports whether the daemon with this socket has written the line. */
function isOwnLine(line: string, socket: string): boolean {
  const id = line.split(' ')[2];
  return id !== undefined && line.startsWith(`${optionsOf(id, socket)} `);
}

/**
 * Returns the content of `authorized_keys` with a line for each key, and without the lines of removed keys. All other lines stay as they
 * are. The keys come first, so that no line without `restrict` can take precedence.
 */
export function withAuthorizedKeys(
  content: string,
  keys: readonly Client[],
  socket: string,
): string {
  const others = content.split(/(?<=\n)/).filter((line) => !isOwnLine(line, socket));
  return [...keys.map((key) => `${authorizedLineOf(key, socket)}\n`), ...others].join('');
}

/** Returns the keys that the content of `authorized_keys` lacks. */
export function unauthorizedKeys(
  content: string,
  keys: readonly Client[],
  socket: string,
): readonly Client[] {
  const lines = new Set(content.split(/\r?\n/));
  return keys.filter((key) => !lines.has(authorizedLineOf(key, socket)));
}
