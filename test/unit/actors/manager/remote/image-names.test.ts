// What the name of an image means, when many services are made: how many messages that takes, and that it is right.

import { expect, test } from '@jest/globals';
import { ImageHandler } from '../../../../../actors/agent/image-handler.ts';
import type { ImageExchange } from '../../../../../actors/agent/ports/images.ts';
import { ImageNames } from '../../../../../actors/manager/remote/image-names.ts';
import { imagesNotice } from '../../../../../bus/image-bodies.ts';
import { subjects } from '../../../../../bus/subjects.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { shortImageName } from '../../../../../domain/spec/image.ts';
import { imageOffer } from '../../../../support/image-offer.ts';
import { type MemoryBus, MemoryHub } from '../../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { pauseOn, settleOn } from '../../../../support/virtual-time.ts';
import { nodeDraft } from '../../../domain/interface/commands/helpers.ts';

const idOf = (digit: number): string => `sha256:${String(digit).repeat(64)}`;

/** A node whose images the test changes. */
class Member {
  readonly images = new Map<string, { readonly id: string; readonly createdAt: number }>();
  readonly bus: MemoryBus;
  readonly #handler: ImageHandler;
  #hangs = false;

  constructor(hub: MemoryHub, nodeId: string) {
    const bus = hub.connect();
    const exchange: Pick<ImageExchange, 'names' | 'offers'> = {
      names: async () => [...this.images].map(([name, { id }]) => ({ name, id })),
      offers: async (name) => {
        const image = this.images.get(shortImageName(name));
        return image ? [{ ...imageOffer, ...image, key: image.id.slice('sha256:'.length) }] : [];
      },
    };
    this.bus = bus;
    const notify = (): boolean => {
      bus.publish(subjects.agent(nodeId, 'image'), imagesNotice);
      return bus.isConnected();
    };
    bus.onConnection(() => this.#handler.changed());
    const { signal } = new AbortController();
    this.#handler = new ImageHandler(exchange as ImageExchange, signal, notify);
    bus.subscribe(subjects.node(nodeId, 'image'), (message) => {
      if (!this.#hangs) void this.#handler.handle(message);
    });
  }

  hang(hangs: boolean): void {
    this.#hangs = hangs;
  }

  build(name: string, digit: number): void {
    this.images.set(name, { id: idOf(digit), createdAt: digit });
    this.#handler.changed();
  }
}

function build(count: number) {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const ids = Array.from({ length: count }, (_, i) => `n${i}`);
  const members = ids.map((id) => new Member(hub, id));
  const nodes = ids.map((id) => {
    const platform = { architecture: 'x86_64', os: 'linux' };
    const description = { ...nodeDraft(id).description, platform };
    return { ...nodeDraft(id), description, meta: { version: 1, createdAt: 0, updatedAt: 0 } };
  });
  const names = new ImageNames(clock);
  const bus = hub.connect();
  const meant = async (image: string): Promise<readonly string[]> => {
    const found = await settleOn(clock, names.resolve(bus, nodes as never, image));
    return found.images.map(({ id }) => id);
  };
  return { clock, hub, members, meant, bus };
}

test('50 services on 100 nodes cost one request for each node and service', async () => {
  const { hub, members, meant } = build(100);
  for (let i = 0; i < 50; i++) members[i]?.build(`app:${i}`, 1);
  for (let i = 0; i < 50; i++) expect(await meant(`app:${i}`)).toEqual([idOf(1)]);
  expect(hub.sent).toHaveLength(100 + 50);
});

test('an image that all nodes have costs no more', async () => {
  const { hub, members, meant } = build(100);
  for (const member of members) member.build('app:latest', 1);
  for (let i = 0; i < 10; i++) expect(await meant('docker.io/library/app')).toEqual([idOf(1)]);
  expect(hub.sent.length).toBeLessThanOrEqual(100 + 10 * 3);
});

test('an image that was built a moment ago on any node is meant', async () => {
  const { members, meant } = build(5);
  for (let digit = 1; digit < 9; digit++) {
    members[digit % 5]?.build('app:1', digit);
    expect(await meant('app:1')).toEqual([idOf(digit)]);
  }
});

test('a notice that is lost with the connection is made up for', async () => {
  const { members, meant } = build(5);
  members[0]?.build('app:1', 1);
  expect(await meant('app:1')).toEqual([idOf(1)]);
  members[1]?.bus.setConnected(false);
  members[1]?.build('app:1', 2);
  members[1]?.bus.setConnected(true);
  expect(await meant('app:1')).toEqual([idOf(2)]);
});

test('a node that hangs delays each command a little; it is found when it answers again', async () => {
  const { clock, members, meant } = build(5);
  members[0]?.build('app:1', 1);
  members[1]?.build('app:1', 2);
  members[1]?.hang(true);
  const delays: number[] = [];
  for (let i = 0; i < 4; i++) {
    const began = clock.now();
    expect(await meant('app:1')).toEqual([idOf(1)]);
    delays.push(clock.now() - began);
  }
  expect(Math.max(...delays)).toBeLessThan(1_600);
  expect(delays.at(-1)).toBeLessThan(300);
  members[1]?.hang(false);
  // the request that it did not answer has ended
  await settleOn(clock, pauseOn(clock, limits.imageSearchMs));
  expect(await meant('app:1')).toEqual([idOf(2)]);
});

test('what is known is asked again after a while, and after a cut of the connection', async () => {
  const { clock, bus, hub, meant } = build(5);
  const sent = async (): Promise<number> => {
    const before = hub.sent.length;
    await meant('app:1');
    return hub.sent.length - before;
  };
  expect([await sent(), await sent()]).toEqual([5, 0]);
  bus.setConnected(false);
  bus.setConnected(true);
  expect([await sent(), await sent()]).toEqual([5, 0]);
  clock.advance(limits.imageNamesKnownMs);
  expect([await sent(), await sent()]).toEqual([5, 0]);
});
