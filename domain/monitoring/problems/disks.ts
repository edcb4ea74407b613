import { diskConsumers, lackOf } from '../../model/engine-disk.ts';
import type { DiskUsage, EngineDisk, LowDisk } from '../../model/disks.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import type { Found } from './problem.ts';

interface NamedDisk {
  readonly name: string;
  readonly disk: EngineDisk;
  readonly usage: DiskUsage;
}

const sizeText = (bytes: number): string =>
  bytes < 2 ** 30 ? `${Math.round(bytes / 2 ** 20)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`;

function usageText(usage: DiskUsage, isAlert: boolean): string {
  const largest = (Object.keys(diskConsumers) as (keyof DiskUsage)[])
    .map((key) => ({ words: diskConsumers[key], bytes: usage[key] ?? 0 }))
    .filter(({ bytes }) => bytes >= 2 ** 20)
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, 3)
    .map(({ words: [name, remedy], bytes }) => {
      // a leftover copy may have data that exists nowhere else
      const step = isAlert && name === diskConsumers.leftovers[0] ? 'natswarm volume ls' : remedy;
      return `${name}, ${sizeText(bytes)} (${step})`;
    });
  return largest.length > 0
    ? `Largest: ${largest.join('; ')}.`
    : 'Run docker system df on that node.';
}

function freeSpaceText(name: string, { free, size, inodes, freeInodes }: EngineDisk): string {
  const files = inodes > 0 ? `, and ${freeInodes} of ${inodes} inodes` : '';
  return `${name} has ${sizeText(free)} of ${sizeText(size)} free${files}.`;
}

/** Returns each of the engine's disks, with the usage of what can be removed from it. */
function disksIn({ imageStore, usage, ...data }: LowDisk): readonly NamedDisk[] {
  const name = "The engine's data directory";
  if (imageStore === undefined) return [{ name, disk: data, usage }];
  const { images = 0, buildCache = 0, ...rest } = usage;
  return [
    { name, disk: data, usage: rest },
    { name: 'The containerd image store', disk: imageStore, usage: { images, buildCache } },
  ];
}

export const diskProblems = (view: View): readonly Found[] =>
  [...view.list('node')].flatMap(({ id, lowDisk }) => {
    if (lowDisk === undefined) return [];
    // With one disk, that is the low one. With a separate image store, only the disks that are low are named.
    const low = disksIn(lowDisk).filter(({ disk }) => !lowDisk.imageStore || lackOf(disk, true));
    const text = (isAlert: boolean): string =>
      low
        .map(({ name, disk, usage }) => `${freeSpaceText(name, disk)} ${usageText(usage, isAlert)}`)
        .join(' ');
    return {
      kind: 'disk-low',
      name: hostOfNode(view, id),
      what: `is low on ${lackOf(low[0]?.disk ?? lowDisk, true) ?? 'disk space'}`,
      since: lowDisk.since,
      why: text(false),
      alertText: text(true),
      ids: [id],
    };
  });
