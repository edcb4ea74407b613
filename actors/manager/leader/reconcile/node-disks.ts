import { lackOf } from '../../../../domain/engine-disk.ts';
import type { DiskUsage, LowDisk } from '../../../../domain/model/disks.ts';
import { copiesLevel, levelOf } from '../../../../domain/format/levels.ts';
import type { Node } from '../../../../domain/model/objects.ts';
import { patchNode } from '../../../../domain/store/changes.ts';
import type { View } from '../../../../domain/store/view.ts';
import { isHome, isNodeUp } from '../../../../domain/volumes/copies.ts';
import { askStorage, type StorageBus } from '../../remote/storage.ts';
import { inTurn } from '../../remote/trees.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

/** ms. The engine reads all files to find what uses a disk, so that is repeated rarely. */
const everyMs = { space: 20_000, usage: 600_000 } as const;
const usageLimitMs = 20_000;

/** The engine counts leftover copies as volumes. */
function withLeftovers(view: View, nodeId: string, usage: DiskUsage): DiskUsage {
  const leftovers = [...view.list('home')]
    .flatMap(({ copies }) => copies.filter((copy) => copy.nodeId === nodeId && !isHome(copy)))
    .reduce((sum, { bytes = 0 }) => sum + bytes, 0);
  return { ...usage, leftovers, volumes: Math.max(0, (usage.volumes ?? 0) - leftovers) };
}

/** Records which nodes are low on disk space. Nothing is written while none is. */
export function nodeDisksOf(
  ports: ReconcilerPorts & { readonly bus: StorageBus },
): ClusterReconciler {
  const { bus, view, now } = ports;
  const name = 'node-disks';
  let measuredAt = 0;
  /** A node that does not respond stays as it is. */
  const look = async ({ id, lowDisk }: Node, isUsageDue: boolean): Promise<LowDisk | undefined> => {
    const disk = await askStorage(bus, id, { ask: 'space' }).catch(() => undefined);
    if (disk === undefined) return lowDisk;
    if (lackOf(disk, lowDisk !== undefined) === undefined) return undefined;
    if (lowDisk && !isUsageDue) return lowDisk;
    const usage = await askStorage(bus, id, { ask: 'usage' }, usageLimitMs).catch(() => ({}));
    return { ...disk, since: lowDisk?.since ?? now(), usage: withLeftovers(view, id, usage) };
  };
  return {
    name,
    observe: () => false,
    async plan() {
      const isAble = ({ id, description }: Node): boolean =>
        isNodeUp(view, id) &&
        Math.min(levelOf(description), levelOf(view.cluster())) >= copiesLevel;
      const nodes = new Map([...view.list('node')].filter(isAble).map((node) => [node.id, node]));
      const isUsageDue = now() >= measuredAt + everyMs.usage;
      if (isUsageDue) measuredAt = now();
      const found = await inTurn([...nodes.keys()], async (id) => ({
        id,
        lowDisk: await look(nodes.get(id) as Node, isUsageDue),
      }));
      const changed = found.filter(({ id, lowDisk }) => lowDisk !== nodes.get(id)?.lowDisk);
      if (changed.length > 0)
        await commitPlan(ports, { part: name }, (state) => ({
          changes: changed.flatMap(({ id, lowDisk }) =>
            state.node(id) ? patchNode(id, { lowDisk }) : [],
          ),
        }));
      // large swarms are asked less often
      return { gone: false, idle: true, wakeAt: now() + Math.max(everyMs.space, nodes.size * 200) };
    },
  };
}
