// The stack `shop` with marked services, and a key that ships to it.

import { resumedBody } from '../../../../domain/interface/commands/releases/begin.ts';
import type { Release } from '../../../../domain/model/release.ts';
import { fetchingOf } from '../../../../domain/releases/history.ts';
import { service, Shop } from './world.ts';

export const marked = { 'natswarm.ship': 'true' };
export const asJob = {
  Mode: { ReplicatedJob: {} },
  UpdateConfig: undefined,
  RollbackConfig: undefined,
};
export const asKey = { sender: 'client ci' };

/** Returns the image with a digest that follows from its tag, as a registry would. */
export const pinned = (image: string): string =>
  `${image}@sha256:${Buffer.from(image).toString('hex').slice(-64).padStart(64, '0')}`;

export const markedService = (
  name: string,
  image: string,
  Labels = {},
  container = {},
  spec = {},
) => service(name, pinned(image), container, { Labels: { ...marked, ...Labels }, ...spec });

/** The tag of an image says how its tasks behave: `app:bad` crashes. */
export class ShippingShop extends Shop {
  keyId: string;

  constructor() {
    super();
    const usual = this.world.fate;
    this.world.fate = (task) => {
      const { Image } = task.spec.ContainerSpec;
      if (Image.includes(':bad')) return { runsMs: 2_000, ends: 'failed' };
      return task.serviceName.endsWith('migrate')
        ? { runsMs: 4_000, ends: 'complete' }
        : usual(task);
    };
    this.keyId = this.createKey();
  }

  createKey(Allow = ['ship:shop', 'view:staging']): string {
    return this.world.send('client.create', { spec: { Name: 'ci', Allow } }).id;
  }

  /** Sends one of the key's commands, and returns the ID of its release. */
  begin(verb: 'ship' | 'rollback' | 'restart', body: object = {}): string {
    return this.world.send(`stack.${verb}`, { id: 'shop', timeoutMs: 60_000, ...body }, asKey).id;
  }

  /** Ships `IMAGE` or `SERVICE=IMAGE` as the API does, without waiting. */
  beginShip(...words: readonly string[]): string {
    const images = words.map((word) => {
      const [image = '', name] = word.split('=').toReversed();
      return { image, ...(name && { service: name }) };
    });
    const resolved = Object.fromEntries(
      images.map(({ image }) => [image, { Image: pinned(image) }]),
    );
    return this.begin('ship', { images, resolved });
  }

  ship(...words: readonly string[]): Release {
    return this.finish(this.beginShip(...words));
  }

  /** Decides the release that waits for its images again, as the leader does after the fetch. */
  resume(): void {
    const { id, request } = fetchingOf(this.store, 'shop') as Required<Release>;
    this.world.send(request.command, resumedBody(id, request), asKey);
  }

  /** Returns the service's image without its digest. */
  image(name: string): string {
    return this.service(name).spec.TaskTemplate.ContainerSpec.Image.replace(/@.*/, '');
  }

  taskIds(name: string): readonly string[] {
    return Array.from(this.store.tasksOfService(this.service(name).id), ({ id }) => id);
  }

  /** Deploys another stack, and waits for it. */
  deployOther(stack: string, services: readonly object[], more: object = {}): void {
    this.world.send('release.submit', { id: stack, services, ...more });
    for (let s = 0; s < 30; s++) this.step(1_000, stack);
  }
}
