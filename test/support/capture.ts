// What somebody who taps the network between the test hosts can read.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { until } from './engine.ts';
import type { Fabric } from './hosts/fabric.ts';

/** A marker may be split between two chunks of the capture. */
const overlapBytes = 64;

/** Captures the packets between these addresses during `work`. Returns the markers that are readable: `query` for `MARKER-query-`. */
export async function markersDuring(
  fabric: Fabric,
  addresses: readonly string[],
  work: () => Promise<unknown>,
): Promise<readonly string[]> {
  const hosts = addresses.join(' or ');
  const [program, ...args] = [
    ...fabric.enter,
    ...'setpriv --pdeathsig KILL tcpdump -Z root -i fab0 --immediate-mode -B 131072 -U -w -'.split(
      ' ',
    ),
    // a packet for the tunnel that has missed it goes to the default gateway
    `src host (${hosts}) and (dst host (${hosts}) or dst net 169.254.64.0/20)`,
  ];
  const tcpdump = spawn(program, args);
  const closed = once(tcpdump, 'close');
  const markers = new Set<string>();
  let tail = '';
  let log = '';
  tcpdump.stderr.on('data', (chunk: Buffer) => (log += chunk.toString()));
  tcpdump.stdout.on('data', (chunk: Buffer) => {
    const text = tail + chunk.toString('latin1');
    for (const [, name = ''] of text.matchAll(/MARKER-([a-z]+)-/g)) markers.add(name);
    tail = text.slice(-overlapBytes);
  });
  // at SIGINT, tcpdump discards the packets that it has not read yet
  const hasCaughtUp = (): boolean => {
    tcpdump.kill('SIGUSR1');
    const counts = [...log.matchAll(/(\d+) packets? captured, (\d+) packets? received/g)];
    return Number(counts.at(-1)?.[1]) >= Number(counts[0]?.[2]);
  };
  try {
    await until(() => log.includes('listening on'), 5_000, 'the capture to begin');
    await work();
    await until(hasCaughtUp, 5_000, 'tcpdump to read the packets of the work');
  } finally {
    tcpdump.kill('SIGINT');
    await closed;
  }
  const isComplete = /^0 packets dropped by kernel/m.test(log) && !/^0 packets captured/m.test(log);
  if (!isComplete) throw new Error(`the capture proves nothing: ${log}`);
  return [...markers].toSorted();
}
