import { isKeyUnknown, keysAfterRenewal } from '../assign/issued-keys.ts';
import { Fault } from '../errors.ts';
import { limits } from '../limits.ts';
import { pinsAfter } from '../members/pins.ts';
import type { Node } from '../model/objects.ts';
import { patchNode } from '../store/changes.ts';
import { Body } from './body.ts';
import type { Command } from './command.ts';
import { objectNotFound } from './faults.ts';

const pin = /^[0-9a-f]{64}$/;
const base64 = /^[A-Za-z0-9+/]+={0,2}$/;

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

/** The servers of other managers must know a manager's key before it is used. Workers have no server. */
export function pinFields(node: Node, body: Body, now: number) {
  const text = body.text('pin');
  if (text === '' || node.role !== 'manager') return undefined;
  const held = body.text('held');
  return pinsAfter(node, pinFrom(text), held === '' ? undefined : pinFrom(held), now);
}

/**
 * `{nodeId, key?, heldKey?, pin?, held?}` → `{}`: records the key for which the node gets a certificate, and its present one, which it
 * has proved to own. `pin` and `held` are their digests (SHA-256, hex), for the servers of other managers. With `isSeen` the key
 * comes from a connection, and is recorded only if no other key is known.
 */
export const nodePin: Command = {
  decide(view, { now }, input) {
    const body = new Body('node.pin', input);
    const id = body.text('nodeId');
    const node = view.node(id);
    if (node === undefined) throw objectNotFound('node', id);
    const key = keyFrom(body.text('key'));
    if (key === undefined) pinFrom(body.text('pin'));
    const isNews = key !== undefined && (!body.flag('isSeen') || isKeyUnknown(node));
    const keys = isNews
      ? keysAfterRenewal(node, key, keyFrom(body.text('heldKey')), now)
      : undefined;
    const fields = { ...pinFields(node, body, now), ...(keys !== undefined && { keys }) };
    const isSame = Object.keys(fields).length === 0;
    return { changes: isSame ? [] : [patchNode(id, fields)], result: {} };
  },
};
