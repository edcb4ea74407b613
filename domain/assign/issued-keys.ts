/** The keys for which a node got certificates, and with which it can rejoin (docs/internals/pki.md, "The way back"). */
import { Fault } from '../errors.ts';
import { limits } from '../limits.ts';
import type { IssuedKey } from '../model/issued-key.ts';
import type { Node } from '../model/objects.ts';

/** For nodes of earlier versions the reported key is valid until the node has used another one. */
export function issuedKeys({ keys, description }: Pick<Node, 'keys' | 'description'>) {
  const told = description?.tls?.publicKey;
  if (keys !== undefined || told === undefined) return keys ?? [];
  return [{ key: told, seenAt: 0, isTold: true }] satisfies readonly IssuedKey[];
}

/** Only a key reported to an earlier version is known. */
export const isKeyUnknown = (node: Pick<Node, 'keys' | 'description'>): boolean =>
  issuedKeys(node).every(({ isTold }) => isTold === true);

/** Keeps a key reported to an earlier version when a hello replaces the description. */
export const keptKeys = (node: Pick<Node, 'keys' | 'description'>) => {
  const keys = issuedKeys(node);
  return node.keys === undefined && keys.length > 0 ? { keys } : {};
};

/**
 * The keys after a request for a certificate for `asked`. The response can get lost, so both the present and the new key stay valid;
 * keys of the last minutes stay too, because a late request must not drop a newer one. Returns undefined if nothing changes. Throws
 * if a node requests too many keys.
 * @param held the present key, which the node has proved; undefined if it is `asked`
 */
export function keysAfterRenewal(
  node: Node,
  asked: string,
  held: string | undefined,
  now: number,
): readonly IssuedKey[] | undefined {
  const known = issuedKeys(node);
  refuseSpent(node, asked, held);
  const current = held === undefined || held === asked ? [asked] : [held, asked];
  const isRecent = ({ seenAt }: IssuedKey, ms: number): boolean => now - seenAt < ms;
  const last = known.slice(-current.length);
  const isSame =
    last.length === current.length &&
    last.every((one, i) => one.key === current[i] && isRecent(one, limits.issuedKeyKeptMs / 2));
  if (isSame) return undefined;
  const former = known.filter(
    (one) =>
      !current.includes(one.key) && one.isTold !== true && isRecent(one, limits.issuedKeyKeptMs),
  );
  if (former.length + current.length > limits.issuedKeysMax)
    throw new Fault(
      'Unavailable',
      `node ${node.id} requested ${former.length} keys within ${limits.issuedKeyKeptMs / 1_000} s; it gets the next one after that time`,
    );
  return [...former, ...current.map((key) => noted(known, key, now))];
}

/**
 * The keys after the node has rejoined with `held` and requested a certificate for `asked`. All others become void. `held` can only
 * be used again for `asked`, if the response was lost. Returns undefined for such a repetition. Throws a Fault for an unknown or
 * used key.
 */
export function keysAfterReturn(
  node: Node,
  asked: string,
  held: string,
  now: number,
): readonly IssuedKey[] | undefined {
  const known = issuedKeys(node).find(({ key }) => key === held);
  if (known === undefined) throw unknownKey();
  if (known.spentOn === asked) return undefined;
  refuseSpent(node, asked, held);
  if (held === asked)
    throw new Fault('InvalidArgument', 'CSR: the key must differ from the previous one');
  return [
    { key: held, seenAt: now, spentOn: asked },
    { key: asked, seenAt: now },
  ];
}

/** Handles a repeated request after a lost response. Throws if the node has used a newer key since. */
export function refuseFormer(node: Node, key: string): void {
  const keys = issuedKeys(node);
  if (keys.length === 0) return;
  if (keys.some((one) => one.key === key && one.spentOn === undefined)) return;
  throw new Fault('AlreadyExists', `node ${node.id} is in the cluster with another key`);
}

export const unknownKey = (): Fault =>
  new Fault(
    'PermissionDenied',
    'this cluster has no such node with this key; leave, and join as a new node',
  );

function refuseSpent(node: Node, asked: string, held: string | undefined): void {
  const isSpent = ({ key, spentOn }: IssuedKey): boolean =>
    spentOn !== undefined && ((key === held && spentOn !== asked) || key === asked);
  if (issuedKeys(node).some(isSpent))
    throw new Fault(
      'PermissionDenied',
      `node ${node.id} has already used this key to rejoin, and got a new one; leave, and join as a new node`,
    );
}

/** A used key stays used. */
function noted(known: readonly IssuedKey[], key: string, now: number): IssuedKey {
  const spentOn = known.find((one) => one.key === key)?.spentOn;
  return { key, seenAt: now, ...(spentOn !== undefined && { spentOn }) };
}
