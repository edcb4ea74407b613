// Who attacks, as a program of its own, so that what it costs is not its observer's. Reads one JSON object from its
// standard input, prints its node ID as soon as it is in (empty: it has none), and at its end what it has done.

import process from 'node:process';
import { text } from 'node:stream/consumers';
import { Random } from '../../simulation/random.ts';
import { joinRaw } from '../support/intruder.ts';
import { Intruder } from './intruder.ts';
import type { Other } from './others.ts';
import { BusProgram, type Folders } from './program.ts';
import { SocketClient } from './socket-client.ts';
import { Stranger } from './stranger.ts';
import type { Deeds } from './turns.ts';

export interface IntruderInput {
  readonly who: 'worker' | 'stranger' | 'client' | 'program';
  /** Addresses of managers, which have the default ports, and their API's sockets. */
  readonly managers: readonly string[];
  readonly sockets: readonly string[];
  readonly token: string;
  readonly others: readonly Other[];
  /** Certificates of programs on the bus. */
  readonly folders: Folders;
  readonly seed: number;
  readonly seconds: number;
}

const print = (line: object): void => void process.stdout.write(`${JSON.stringify(line)}\n`);
const input = JSON.parse(await text(process.stdin)) as IntruderInput;
const { who, managers, sockets, token, others, folders, seed, seconds } = input;
const random = new Random(seed, who);
/** The managers serve metrics there. */
const metricsPort = 9323;
const ports = { join: 2377, metrics: metricsPort, all: [2377, 7946, 7947, 7948, metricsPort] };

async function run(): Promise<Deeds> {
  if (who === 'worker') {
    const own = await joinRaw(2377, token, managers[0]);
    print({ nodeId: own.nodeId });
    return new Intruder(own, managers, random, others).run(seconds);
  }
  print({ nodeId: '' });
  if (who === 'program') return new BusProgram(folders, random, others).run(seconds);
  return who === 'stranger'
    ? new Stranger(managers, ports, random).run(seconds)
    : new SocketClient(sockets, random).run(seconds);
}

print(await run());
process.exit(0);
