// A program with an actor for each of the services s0, s1 and so on. It prints a line when they are idle, and its `Cost` when the given
// number of them have seen a change. Arguments: the SDK's module, the credentials, and a `Setup` as JSON.

import { monitorEventLoopDelay } from 'node:perf_hooks';
import { createActor, waitFor } from 'xstate';
import type * as Sdk from '../../sdk/mod.ts';

export interface Setup {
  readonly actors: number;
  readonly awaited: number;
  readonly hasConsumer?: boolean;
}

export interface Cost {
  readonly cpuMs: number;
  /** The longest delay of the event loop. */
  readonly blockMs: number;
  readonly lostLeases: number;
}

const [sdk = '', identity, json = ''] = process.argv.slice(2);
const { actors, awaited, hasConsumer } = JSON.parse(json) as Setup;
const { Swarm, serviceActor, succeeded } = (await import(sdk)) as typeof Sdk;
const swarm = await Swarm.connect(identity);

let lostLeases = 0;
if (hasConsumer)
  await new Promise<void>((held, failed) => {
    const onRole = (role: string): unknown => (role === 'holder' ? held() : lostLeases++);
    swarm.consume('bench', { onRole }, () => undefined).catch(failed);
  });

const all = Array.from({ length: actors }, (_, n) =>
  createActor(serviceActor, { input: { swarm, name: `s${n}` } }).start(),
);
await Promise.all(all.map((actor) => succeeded(actor)));
// requests are sent in order, so those that open the event streams are done by then
for (let round = 0; round < 3; round++) await swarm.call('client.self', {});

const changes = all.slice(0, awaited).map((actor) => {
  const { view } = actor.getSnapshot().context;
  return waitFor(actor, ({ context }) => context.view !== view);
});
const delays = monitorEventLoopDelay({ resolution: 10 });
const before = process.cpuUsage();
delays.enable();
process.stdout.write('idle\n');
await Promise.all(changes);
const { user, system } = process.cpuUsage(before);
const cost: Cost = { cpuMs: (user + system) / 1_000, blockMs: delays.max / 1e6, lostLeases };
process.stdout.write(`${JSON.stringify(cost)}\n`);
await swarm.close();
