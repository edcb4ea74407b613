import { isKeyUnknown } from '../../../../domain/orchestration/sessions/issued-keys.ts';
import type { RunningManager } from '../../manager/ports.ts';

/** Records the first key that a node of an earlier version proves. After a failure the next connection tries again. */
export function provedKeys(
  manager: Pick<RunningManager, 'view' | 'command'>,
): (nodeId: string, key: () => string) => void {
  const underWay = new Set<string>();
  // The key is read lazily, because that is slow.
  const pin = async (nodeId: string, key: () => string): Promise<unknown> =>
    manager.command('node.pin', { nodeId, key: key(), isSeen: true });
  return (nodeId, key) => {
    const node = manager.view().node(nodeId);
    if (node === undefined || !isKeyUnknown(node) || underWay.has(nodeId)) return;
    underWay.add(nodeId);
    pin(nodeId, key)
      .catch(() => undefined)
      .finally(() => underWay.delete(nodeId));
  };
}
