// Tracks the public keys for which a node got certificates. A node that proves that it has one of them may rejoin the swarm
// (docs/internals/pki.md, "The way back"). Each request names two keys: the node has the "proven" key, and wants a certificate for the
// "requested" key.
//
// - A key can be used to rejoin only once. It is then "spent", and its `spentOn` is the key that was requested with it.
// - `isTold` marks a key that is known only from the node's own description, and not from a certificate request.
import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import type { IssuedKey } from '../../model/issued-key.ts';
import type { Node } from '../../model/objects.ts';

/**
 * Returns the keys that were issued to a node. Earlier natswarm versions recorded no keys. For a node without recorded keys, the key in
 * the node's description is valid until the node has used another key.
 */
export function issuedKeys({ keys, description }: Pick<Node, 'keys' | 'description'>) {
  const reportedKey = description?.tls?.publicKey;
  if (keys !== undefined || reportedKey === undefined) return keys ?? [];
  return [{ key: reportedKey, seenAt: 0, isTold: true }] satisfies readonly IssuedKey[];
}

/** Reports whether the swarm never recorded issuing a key to this node, and knows at most the key from the node's own description. */
export const isKeyUnknown = (node: Pick<Node, 'keys' | 'description'>): boolean =>
  issuedKeys(node).every(({ isTold }) => isTold === true);

/**
 * Returns a patch that copies the key from the node's description into `keys`, if the node has no recorded keys.
 * Without the patch, that key would be lost when the node reports a new description.
 */
export const preservedKeyFields = (node: Pick<Node, 'keys' | 'description'>) => {
  const keys = issuedKeys(node);
  return node.keys === undefined && keys.length > 0 ? { keys } : {};
};

/**
 * Returns a node's keys after it has requested a certificate for `requestedKey`, or `unchanged`. The response can
 * get lost, so both the present and the new key stay valid. Keys of the last minutes stay too, because a late request must not drop
 * a newer one. Throws if the node requests too many keys.
 * @param provenKey the present key, which the node has proved; undefined if it is `requestedKey`
 */
export function keysAfterRenewal(
  node: Node,
  requestedKey: string,
  provenKey: string | undefined,
  now: number,
): readonly IssuedKey[] | 'unchanged' {
  const recorded = issuedKeys(node);
  refuseSpent(node, requestedKey, provenKey);
  const isKeyChange = provenKey !== undefined && provenKey !== requestedKey;
  const keysInUse = isKeyChange ? [provenKey, requestedKey] : [requestedKey];
  const isRecent = ({ seenAt }: IssuedKey, ms: number): boolean => now - seenAt < ms;

  // A repeated request needs no write while the same keys are the newest ones, and less than half of their retention has passed.
  const newest = recorded.slice(-keysInUse.length);
  const isAlreadyRecorded =
    newest.length === keysInUse.length &&
    newest.every(
      (entry, i) => entry.key === keysInUse[i] && isRecent(entry, limits.issuedKeyRetentionMs / 2),
    );
  if (isAlreadyRecorded) return 'unchanged';

  const former = recorded.filter(
    (entry) =>
      !keysInUse.includes(entry.key) &&
      entry.isTold !== true &&
      isRecent(entry, limits.issuedKeyRetentionMs),
  );
  if (former.length + keysInUse.length > limits.issuedKeysMax)
    throw new Fault(
      'Unavailable',
      `node ${node.id} requested ${former.length} keys within ${limits.issuedKeyRetentionMs / 1_000} s; it gets the next one after that time`,
    );
  return [...former, ...keysInUse.map((key) => refreshedKey(recorded, key, now))];
}

/**
 * Returns a node's keys after it has rejoined with `provenKey` and requested a certificate for `requestedKey`. All other keys become
 * invalid. `provenKey` can be used again only for the same request, in case the response was lost; the result is `unchanged` then.
 * Throws a `Fault` for an unknown or used key.
 */
export function keysAfterRejoin(
  node: Node,
  requestedKey: string,
  provenKey: string,
  now: number,
): readonly IssuedKey[] | 'unchanged' {
  const known = issuedKeys(node).find(({ key }) => key === provenKey);
  if (known === undefined) throw unknownKey();
  if (known.spentOn === requestedKey) return 'unchanged';
  refuseSpent(node, requestedKey, provenKey);
  if (provenKey === requestedKey)
    throw new Fault('InvalidArgument', 'CSR: the key must differ from the previous one');
  return [
    { key: provenKey, seenAt: now, spentOn: requestedKey },
    { key: requestedKey, seenAt: now },
  ];
}

/** Checks a request that a node repeats after a lost response. Throws if the node has used a newer key since. */
export function refuseSupersededKey(node: Node, key: string): void {
  const keys = issuedKeys(node);
  if (keys.length === 0) return;
  if (keys.some((one) => one.key === key && one.spentOn === undefined)) return;
  throw new Fault('AlreadyExists', `node ${node.id} is in the cluster with another key`);
}

/** Returns the error for a rejoin with an unknown node or key. */
export const unknownKey = (): Fault =>
  new Fault(
    'PermissionDenied',
    'this cluster has no such node with this key; leave, and join as a new node',
  );

/** Throws if the request reuses a key with which the node has already rejoined. */
function refuseSpent(node: Node, requestedKey: string, provenKey: string | undefined): void {
  const isReused = ({ key, spentOn }: IssuedKey): boolean => {
    if (spentOn === undefined) return false;
    if (key === requestedKey) return true;
    // A spent key may be proven again only to repeat the same request.
    return key === provenKey && spentOn !== requestedKey;
  };
  if (issuedKeys(node).some(isReused))
    throw new Fault(
      'PermissionDenied',
      `node ${node.id} has already used this key to rejoin, and got a new one; leave, and join as a new node`,
    );
}

/** Returns the key's entry with a new timestamp. A key that was used to rejoin stays marked as used. */
function refreshedKey(known: readonly IssuedKey[], key: string, now: number): IssuedKey {
  const spentOn = known.find((one) => one.key === key)?.spentOn;
  return { key, seenAt: now, ...(spentOn !== undefined && { spentOn }) };
}
