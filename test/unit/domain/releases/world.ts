import { planStack } from '../../../../domain/interface/commands/releases/plan-stack.ts';
import type { Release } from '../../../../domain/model/release.ts';
import type { Service } from '../../../../domain/model/objects.ts';
import { fetchingOf, historyOf, unfinishedOf } from '../../../../domain/releases/history.ts';
import { patchOf } from '../../../../domain/store/changes.ts';
import { clusterOf, type Fate, forever } from '../orchestration/planners/world.ts';
import { advanceFetches, usualRegistry } from './fetches.ts';

const fates: Readonly<Record<string, Fate>> = {
  broken: { fails: 'starting' },
  crashing: { runsMs: 3_000, ends: 'failed' },
  job: { runsMs: 1_000, ends: 'complete' },
};

/** A service of the stack `shop`, as `release.submit` takes it. */
export const service = (
  name: string,
  Image: string,
  container: object = {},
  spec: object = {},
) => ({
  spec: {
    Name: `shop_${name}`,
    TaskTemplate: { ContainerSpec: { Image, ...container } },
    UpdateConfig: { Monitor: 1e9 },
    RollbackConfig: { Monitor: 1e9, Parallelism: 1 },
    ...spec,
  },
});

export const file = (name: string, text: string) => ({ Name: `shop_${name}`, Data: btoa(text) });

const File = { Name: 'f', UID: '0', GID: '0', Mode: 0o400 };
export const withFiles = {
  Secrets: [{ SecretName: 'shop_key', File }],
  Configs: [{ ConfigName: 'shop_page', File }],
};

/** The stack `shop` on two nodes. The name of an image says how its tasks behave. */
export class Shop {
  readonly world = clusterOf(2);
  readonly store = this.world.store;
  registry = usualRegistry;

  constructor() {
    this.world.send('network.create', {
      spec: { Name: 'ingress', Driver: 'overlay', Ingress: true },
    });
    this.world.fate = ({ spec }) => fates[spec.ContainerSpec.Image.replace(/:.*/, '')] ?? forever;
  }

  submit(services: readonly object[], more: object = {}): string {
    const { id } = this.world.send('release.submit', {
      id: 'shop',
      services,
      timeoutMs: 60_000,
      ...more,
    });
    advanceFetches(this.world, this.registry);
    return id;
  }

  deploy(services: readonly object[], more: object = {}): Release {
    return this.finish(this.submit(services, more));
  }

  rollBack(to?: number): Release {
    return this.finish(this.world.send('release.rollback', { id: 'shop', to }).id);
  }

  step(ms = 1_000, stack = 'shop'): void {
    this.world.run(ms);
    advanceFetches(this.world, this.registry);
    this.world.apply(planStack(this.store, stack, this.world.ctx()).changes);
  }

  finish(id: string): Release {
    const isOpen = (): unknown =>
      fetchingOf(this.store, 'shop') ?? unfinishedOf(this.store, 'shop');
    for (let s = 0; s < 1_000 && isOpen(); s++) this.step();
    return this.store.get('release', id) as Release;
  }

  /** Puts all tasks back into `starting`, which this world passes at once. Their nodes' clocks are wrong. */
  holdStarts(): void {
    const status = { state: 'starting', at: 0, message: '' } as const;
    const changes = [...this.store.list('task')].map(({ id }) => patchOf('task', id, { status }));
    this.store.apply({ index: this.store.index + 1, at: this.world.now, changes });
  }

  /** Each release as its number and outcome. */
  history(): readonly string[] {
    return historyOf(this.store, 'shop').map(({ number, outcome }) => `${number} ${outcome}`);
  }

  service(name: string): Service {
    return this.store.serviceByName(`shop_${name}`) as Service;
  }

  /** Each running task as its image and the contents of its secrets and configs. */
  running(): readonly string[] {
    return [...this.store.list('task')]
      .filter(({ status }) => status.state === 'running')
      .map(({ spec: { ContainerSpec } }) => {
        const { Image, Secrets = [], Configs = [] } = ContainerSpec;
        const files = [
          ...Secrets.map(({ SecretID }) => this.store.get('secret', SecretID)),
          ...Configs.map(({ ConfigID }) => this.store.get('config', ConfigID)),
        ];
        return [Image, ...files.map((one) => atob(one?.spec.Data ?? ''))].join(' ');
      })
      .toSorted();
  }
}
