import { consumers, lackOf } from '../engine-disk.ts';
import type { DiskUsage } from '../model/disks.ts';
import type { View } from '../store/view.ts';
import { hostOfNode } from '../volumes/copies.ts';
import type { Found } from './problem.ts';

const sizeText = (bytes: number): string =>
  bytes < 2 ** 30 ? `${Math.round(bytes / 2 ** 20)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`;

function usageText(usage: DiskUsage, isAlert = false): string {
  const largest = (Object.keys(consumers) as (keyof DiskUsage)[])
    .map((key) => ({ words: consumers[key], bytes: usage[key] ?? 0 }))
    .filter(({ bytes }) => bytes >= 2 ** 20)
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, 3)
    .map(({ words: [name, remedy], bytes }) => {
      // a leftover copy may have data that exists nowhere else
      const step = isAlert && name === consumers.leftovers[0] ? 'natswarm volume ls' : remedy;
      return `${name}, ${sizeText(bytes)} (${step})`;
    });
  return largest.length > 0
    ? `Largest: ${largest.join('; ')}.`
    : 'Run docker system df on that node.';
}

export const diskProblems = (view: View): readonly Found[] =>
  [...view.list('node')].flatMap(({ id, lowDisk: disk }) => {
    if (disk === undefined) return [];
    const inodes = disk.inodes > 0 ? `, and ${disk.freeInodes} of ${disk.inodes} inodes` : '';
    const room = `The engine's data directory has ${sizeText(disk.free)} of ${sizeText(disk.size)} free${inodes}.`;
    return {
      kind: 'disk-low',
      name: hostOfNode(view, id),
      what: `is low on ${lackOf(disk, true) ?? 'disk space'}`,
      since: disk.since,
      why: `${room} ${usageText(disk.usage)}`,
      alertText: `${room} ${usageText(disk.usage, true)}`,
      ids: [id],
    };
  });
