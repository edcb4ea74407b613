import * as v from 'valibot';
import type { Frozen } from '../../model/frozen.ts';
import { teamsLevel } from '../../store/format/levels.ts';
import { type Definitions, flag, needs, takes, text } from './definition.ts';

const id = needs(text, 'name of the stack');
const copies = v.array(
  v.strictObject({ name: text, node: text, dataId: text }, 'object with name, node and dataId'),
  'array',
);
const node = { NodeID: v.string(), Hostname: v.string() };

/** Operations on whole stacks (docs/environments.md). */
export const stackOperations = {
  'stack.remove': {
    summary:
      'remove a stack’s services, secrets, configs and networks, and optionally its volumes and builds',
    permission: 'admin',
    effect: 'destroy',
    feature: [teamsLevel, 'stack removals'],
    http: { route: 'POST /natswarm/stacks/{id}/remove' },
    request: {
      id,
      volumes: takes(
        flag,
        'also delete its volumes, their backup jobs, its builds and its releases',
      ),
      dryRun: takes(flag, 'only list what would be removed and kept'),
      copies: takes(
        copies,
        'required with `volumes`: the copies that may be deleted, from a dry run. Each has its `name`, the ID of its `node` and its `dataId`',
      ),
    },
    response: v.object({
      Removed: v.array(
        v.object({
          Kind: v.picklist(['service', 'secret', 'config', 'network', 'backup job']),
          Name: v.string(),
        }),
      ),
      /** The copies of volumes that their nodes delete. */
      Copies: v.array(
        v.object({
          ...node,
          Name: v.string(),
          DataID: v.string(),
          Size: v.exactOptional(v.number()),
        }),
      ),
      /** The builds that the nodes remove. Only a dry run lists them. */
      Builds: v.array(v.object({ ...node, Name: v.string() })),
      /** The number of releases that are deleted. */
      Releases: v.number(),
      Kept: v.array(
        v.object({
          Kind: v.picklist(['volume', 'secret', 'config', 'network']),
          Name: v.string(),
          Reason: v.picklist([
            'directory',
            'driver',
            'external',
            'shared',
            'adopted',
            'untracked',
            'unclaimed',
            'unverified',
            'unlisted',
            'repository',
            'in-use',
          ]),
          /** The refusal, for the reason `in-use`. */
          Error: v.exactOptional(v.string()),
        }),
      ),
      /** The backup repositories of the deleted volumes. Each is named after its volume, and lies below `Location`. */
      Repositories: v.array(
        v.object({ Volume: v.string(), Location: v.string(), Secret: v.string() }),
      ),
      /** The nodes that could not be searched. Only their recorded copies are listed. */
      Unsearched: v.array(v.object(node)),
    }),
  },
  'stack.cleanup': {
    summary: 'the nodes that have not finished deleting a removed stack’s volumes and builds',
    permission: 'admin',
    partOf: ['stack.remove'],
    effect: 'read',
    feature: [teamsLevel, 'stack removals'],
    http: { route: 'POST /natswarm/stacks/{id}/cleanup' },
    request: { id, copies: takes(copies, 'copies to look for, as for `stack.remove`') },
    response: v.object({
      Pending: v.array(
        v.object({
          ...node,
          /** `outdated`: the node runs an earlier release. `tasks`: tasks are still stopping. */
          State: v.picklist(['down', 'outdated', 'tasks', 'deleting']),
          Error: v.exactOptional(v.string()),
        }),
      ),
      /** The state of each requested copy, in their order. `kept`: it exists, and is not going to be deleted. */
      Copies: v.array(v.picklist(['deleted', 'pending', 'kept', 'unknown'])),
    }),
  },
} satisfies Definitions;

type Response<Name extends keyof typeof stackOperations> = Frozen<
  v.InferOutput<(typeof stackOperations)[Name]['response']>
>;

/** Returns the copies of a removal or its dry run in the form of the request field `copies`. */
export const identitiesOf = ({ Copies }: Response<'stack.remove'>): v.InferOutput<typeof copies> =>
  Copies.map(({ Name, NodeID, DataID }) => ({ name: Name, node: NodeID, dataId: DataID }));

/** Reports whether all nodes have finished their cleanup, except those that must first return or be upgraded. */
export const isSettled = ({ Pending }: Response<'stack.cleanup'>): boolean =>
  Pending.every(({ State }) => State === 'down' || State === 'outdated');
