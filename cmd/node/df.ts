import { operationsAt } from '../../client/client.ts';
import { bytes, percent } from '../../dashboard/model/words.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { columns } from '../../lib/columns.ts';

export interface DfOptions {
  readonly host?: string;
  readonly format?: string;
}

function cellsOf(disk: ResponseOf<'node.disks'>[number]['Disk']): readonly string[] {
  if (disk === undefined) return ['-', '-', '-', 'unknown'];
  const { Size, Free, Inodes, FreeInodes, Low } = disk;
  const inodes = Inodes > 0 ? percent(FreeInodes / Inodes) : '-';
  return [bytes(Size), bytes(Free), inodes, Low ? 'low' : 'ok'];
}

/** Runs `natswarm node df`: lists each node's disk size, free space and free inodes. */
export async function listDisks({ host, format }: DfOptions): Promise<string> {
  const nodes = await operationsAt(host)('node.disks', {});
  if (format === 'json') return JSON.stringify(nodes);
  const rows = nodes
    .toSorted((a, b) => a.Hostname.localeCompare(b.Hostname))
    .flatMap(({ NodeID, Hostname, Disk, ImageStore }) => {
      const name = printableLine(Hostname || NodeID);
      const store = ImageStore ? [[`${name} (images)`, ...cellsOf(ImageStore)]] : [];
      return [[name, ...cellsOf(Disk)], ...store];
    });
  return columns([['NODE', 'SIZE', 'FREE', 'FREE INODES', 'STATUS'], ...rows]).join('\n');
}
