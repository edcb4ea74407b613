import {
  keysAfterRejoin,
  refuseSupersededKey,
  unknownKey,
} from '../../orchestration/sessions/issued-keys.ts';
import { Fault } from '../../common/errors.ts';
import { isId } from '../../common/ids.ts';
import type { Cluster } from '../../model/objects.ts';
import type { NodeRole } from '../../model/spec.ts';
import { parseAddress } from '../../common/address.ts';
import { satisfiesLabel } from '../../spec/constraint.ts';
import { nodesMax } from '../../spec/labels/cluster.ts';
import { availabilityFrom, nodeLabelsFrom } from '../../spec/node.ts';
import { patchNode } from '../../store/changes.ts';
import { type Command, command, field, textFields } from './command.ts';
import { requireTunnel } from './encryption.ts';
import { existing } from './faults.ts';
import { keyFrom, pinFields, pinFrom } from './keys.ts';

/** Returns the fault for any invalid join token, with Swarm's text. */
export const badTokenFault = (): Fault =>
  new Fault('InvalidArgument', 'A valid join token is necessary to join this cluster');

/**
 * Returns the role that a join token grants, or throws if the token is invalid. The default comparison need not take constant time,
 * because the join listener has already compared the token in constant time. This second check catches tokens that were rotated since.
 */
export function roleOfToken(
  { rootCa: { tokens } }: Pick<Cluster, 'rootCa'>,
  token: string,
  matches: (given: string, expected: string) => boolean = (a, b) => a === b,
): NodeRole {
  // Both tokens are always compared, so that the time taken does not depend on which one matches.
  const worker = matches(token, tokens.worker);
  const manager = matches(token, tokens.manager);
  if (worker) return 'worker';
  if (manager) return 'manager';
  throw badTokenFault();
}

/** Validates the node's IP address, which is '' if unknown. Tools print it, and constraints use it. */
function addressFrom(text: string): string {
  if (text !== '' && parseAddress(text) === undefined)
    throw new Fault('InvalidArgument', 'node.join: "addr" must be an IP address');
  return text;
}

function requireBelowNodeLimit(nodes: number, max: number | undefined): void {
  if (max === undefined || nodes < max) return;
  throw new Fault(
    'ResourceExhausted',
    `this cluster has the maximum of ${max} nodes (its label natswarm.nodes.max); remove unused nodes ("docker node rm"), or raise the label`,
  );
}

/**
 * Adds a node. Its ID is derived from the key of the request, so a request that is repeated after a lost response does not add
 * another node. The repetition is refused if the node has a newer key.
 */
export const nodeJoin: Command = command(
  'node.join',
  { labels: field.raw, ...textFields('nodeId', 'token', 'pin', 'key', 'availability', 'addr') },
  (view, { now }, body) => {
    const cluster = existing('cluster', 'default', view.cluster());
    const id = body.nodeId;
    if (!isId(id)) throw new Fault('InvalidArgument', 'node.join: "nodeId" must be an ID');
    const role = roleOfToken(cluster, body.token);
    // The pin is the digest of the node's public key, by which other managers' nats-servers recognize a manager.
    const pin = pinFrom(body.pin);
    const key = keyFrom(body.key);
    const availability = availabilityFrom(body.availability || 'active');
    const addr = addressFrom(body.addr);
    // This label is dropped, because it would let a node claim the tasks that are meant for another one.
    const { [satisfiesLabel]: _, ...Labels } = nodeLabelsFrom(body.labels);
    const known = view.node(id);
    if (known !== undefined) {
      if (known.role !== role)
        throw new Fault('AlreadyExists', `node ${id} is in the cluster with another role`);
      if (key !== undefined) refuseSupersededKey(known, key);
      return { changes: [], result: { role } };
    }
    requireTunnel(view);
    requireBelowNodeLimit(view.count('node'), nodesMax(cluster.spec.Labels ?? {}));
    return {
      changes: [
        {
          op: 'put',
          kind: 'node',
          object: {
            id,
            spec: { Labels, Role: role, Availability: availability },
            role,
            status: { state: 'unknown', message: '', addr },
            ...(key !== undefined && { keys: [{ key, seenAt: now }] }),
            ...(role === 'manager' && { pins: [pin] }),
          },
        },
      ],
      result: { role },
    };
  },
);

/**
 * Readmits a node that is down and has proved that it owns `heldKey`, so that it can get a certificate for `key`.
 * Only the join listener sends this command and `node.join`.
 */
export const nodeRejoin: Command = command(
  'node.rejoin',
  textFields('nodeId', 'token', 'key', 'heldKey', 'pin', 'held'),
  (view, { now }, body) => {
    const cluster = existing('cluster', 'default', view.cluster());
    const id = body.nodeId;
    const requestedRole = roleOfToken(cluster, body.token);
    const [key, held] = [keyFrom(body.key), keyFrom(body.heldKey)];
    const node = view.node(id);
    if (node === undefined || key === undefined || held === undefined) throw unknownKey();
    const keys = keysAfterRejoin(node, key, held, now);
    if (node.status.state === 'ready')
      throw new Fault('FailedPrecondition', `node ${id} is not down`);
    const { role } = node;
    if (role !== requestedRole || role !== node.spec.Role)
      throw new Fault(
        'InvalidArgument',
        `node ${id} is not a ${requestedRole}, as the token requires`,
      );
    const fields = { ...pinFields(node, body, now), ...(keys !== 'unchanged' && { keys }) };
    const isSame = Object.keys(fields).length === 0;
    return { changes: isSame ? [] : [patchNode(id, fields)], result: { role } };
  },
);
