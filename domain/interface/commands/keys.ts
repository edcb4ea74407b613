import { isKeyUnknown, keysAfterRenewal } from '../../orchestration/sessions/issued-keys.ts';
import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import { pinsAfter } from '../../managers/membership/pins.ts';
import type { Node } from '../../model/objects.ts';
import { patchNode } from '../../store/changes.ts';
import { type Command, command, field, textFields } from './command.ts';
import { existing } from './faults.ts';

const pin = /^[0-9a-f]{64}$/;
const base64 = /^[A-Za-z0-9+/]+={0,2}$/;

/** Validates a pin: the SHA-256 digest of a public key that managers trust on the routes between their nats-servers. */
export function pinFrom(text: string): string {
  if (!pin.test(text)) throw new Fault('InvalidArgument', '"pin" must be 64 hexadecimal digits');
  return text;
}

/** Reads an optional public key. Throws a `Fault` if it is invalid. */
export function keyFrom(text: string): string | undefined {
  if (text === '') return undefined;
  if (text.length > limits.issuedKeyTextMax || !base64.test(text))
    throw new Fault('InvalidArgument', '"key" must be a public key in base64-encoded DER');
  return text;
}

/**
 * Returns the node fields that pin a manager's new key, because the other managers' nats-servers must know it before it is used.
 * Returns undefined for a worker, which runs no server.
 */
export function pinFields(node: Node, body: Readonly<Record<'pin' | 'held', string>>, now: number) {
  if (body.pin === '' || node.role !== 'manager') return undefined;
  return pinsAfter(node, pinFrom(body.pin), body.held === '' ? undefined : pinFrom(body.held), now);
}

/**
 * Records the key for which a node gets a certificate (`key`), and the present key that it has proved to own (`heldKey`).
 * `pin` and `held` are their digests (SHA-256, hex), for the other managers' servers.
 * With `isSeen`, the key comes from a connection, and is recorded only if no other key is known.
 */
export const nodePin: Command = command(
  'node.pin',
  { isSeen: field.flag, ...textFields('nodeId', 'key', 'pin', 'heldKey', 'held') },
  (view, { now }, body) => {
    const id = body.nodeId;
    const node = existing('node', id, view.node(id));
    const key = keyFrom(body.key);
    // A request without a key must at least have a valid pin. `pinFrom` throws otherwise.
    if (key === undefined) pinFrom(body.pin);
    const shouldRecord = key !== undefined && (!body.isSeen || isKeyUnknown(node));
    const keys = shouldRecord
      ? keysAfterRenewal(node, key, keyFrom(body.heldKey), now)
      : 'unchanged';
    const fields = { ...pinFields(node, body, now), ...(keys !== 'unchanged' && { keys }) };
    const isSame = Object.keys(fields).length === 0;
    return { changes: isSame ? [] : [patchNode(id, fields)], result: {} };
  },
);
