import * as v from 'valibot';
import { trafficModes } from '../../model/tunnel.ts';
import { type Definitions, flag, takes, text } from './definition.ts';

/** Operations on the encryption of all overlay traffic (docs/encryption.md). */
export const encryptionOperations = {
  'encryption.set': {
    summary:
      'encrypt the traffic of all overlay networks, unless `encryption.check` finds a problem. `encryption.status` shows when the nodes have switched',
    permission: 'admin',
    effect: 'change',
    http: { route: 'POST /natswarm/encryption' },
    request: { off: takes(flag, 'turn it off, or store that it stays off, without any check') },
    response: v.object({ Changed: v.boolean() }),
  },
  'encryption.status': {
    summary: 'whether the swarm encrypts all overlay traffic, and what each node does now',
    permission: 'read',
    effect: 'read',
    http: { route: 'GET /natswarm/encryption' },
    request: {},
    response: v.object({
      Encrypted: v.boolean(),
      /** Whether the setting is stored. An unencrypted swarm of an earlier version lacks it until `encryption.set`. Absent before 0.7. */
      Chosen: v.optional(v.boolean()),
      /** Whether no node is too old for this release. Absent before 0.7. */
      AllUpgraded: v.optional(v.boolean()),
      Nodes: v.array(
        v.object({
          NodeID: v.string(),
          Hostname: v.string(),
          /** The node's traffic mode; `unknown` if it did not respond. */
          Mode: v.picklist([...trafficModes, 'down', 'unknown']),
        }),
      ),
    }),
  },
  'encryption.check': {
    summary: 'send probes through the tunnels between all nodes, and list what prevents encryption',
    permission: 'admin',
    effect: 'read',
    http: { route: 'GET /natswarm/encryption/check' },
    request: { node: takes(text, 'check only this node and its tunnels') },
    response: v.object({
      Problems: v.array(
        v.object({ NodeIDs: v.array(v.string()), Message: v.string(), Remedy: v.string() }),
      ),
    }),
  },
} satisfies Definitions;
