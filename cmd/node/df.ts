import { operationsAt } from '../../client/ask-daemon.ts';
import { bytes, percent } from '../../dashboard/model/words.ts';
import { printableLine } from '../../domain/printable.ts';
import { columns } from '../columns.ts';

export interface DfOptions {
  readonly host?: string;
  readonly format?: string;
}

/** `natswarm node df`. */
export async function listDisks({ host, format }: DfOptions): Promise<string> {
  const nodes = await operationsAt(host)('node.disks', {});
  if (format === 'json') return JSON.stringify(nodes);
  const rows = nodes
    .toSorted((a, b) => a.Hostname.localeCompare(b.Hostname))
    .map(({ NodeID, Hostname, Disk }) => {
      const name = printableLine(Hostname || NodeID);
      if (Disk === undefined) return [name, '-', '-', '-', 'unknown'];
      const { Size, Free, Inodes, FreeInodes, Low } = Disk;
      const inodes = Inodes > 0 ? percent(FreeInodes / Inodes) : '-';
      return [name, bytes(Size), bytes(Free), inodes, Low ? 'low' : 'ok'];
    });
  return columns([['NODE', 'SIZE', 'FREE', 'FREE INODES', 'STATUS'], ...rows]).join('\n');
}
