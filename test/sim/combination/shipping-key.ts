import { strict as assert } from 'node:assert';
import { Fault } from '../../../domain/common/errors.ts';
import { planStack } from '../../../domain/interface/commands/releases/plan-stack.ts';
import type { Service } from '../../../domain/model/objects.ts';
import { jobBefore } from '../../../domain/spec/labels/gate.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import { advanceFetches } from '../../unit/domain/releases/fetches.ts';
import { containersOf } from './containers.ts';
import type { Scenario } from './scenario.ts';

const stack = 'team';
const asKey = { sender: 'client team-ci' };
const imageOf = ({ spec }: Service): string => spec.TaskTemplate.ContainerSpec.Image;
const digestOf = (tag: string): string =>
  `good:${tag}@sha256:${Buffer.from(tag).toString('hex').padStart(64, '0')}`;

/** The migration of this image always fails. */
const unmigrated = digestOf('unmigrated');
const failingMigration = {
  Name: `${stack}_migrate`,
  Mode: { ReplicatedJob: {} },
  TaskTemplate: { ContainerSpec: { Image: 'broken:1' }, RestartPolicy: { Condition: 'none' } },
};

/**
 * A protected stack to which a key ships, while an administrator deploys a file whose tag is stale. Whatever fails meanwhile, the key
 * changes only the marked service's image, the administrator's variable stays, and no deploy without a flag undoes a ship. No rollback
 * starts a version whose migration has failed.
 */
export class ShippingKey {
  readonly #scenario: Scenario;
  readonly #random: Random;
  /** The variable of the administrator's last change. */
  #variable = 'V=0';
  #isAdministrator = false;

  constructor(scenario: Scenario, seed: number) {
    const { world } = scenario;
    this.#scenario = scenario;
    this.#random = new Random(seed, 'key');
    world.send('client.create', { spec: { Name: 'team-ci', Allow: [`ship:${stack}`] } });
    this.#deploy({});
    scenario.chores.push(() => {
      advanceFetches(world);
      world.apply(planStack(world.store, stack, world.ctx()).changes);
    });
  }

  get #app(): Service {
    return this.#scenario.world.store.serviceByName('team_app') as Service;
  }

  get #hasMigration(): boolean {
    return jobBefore(this.#app.spec.Labels) !== undefined;
  }

  step(history: string[]): void {
    const { world } = this.#scenario;
    const steps = {
      ship: () => this.#ship(world.newId()),
      // No node meets this image's platform, so the ship fails.
      shipForNoNode: () => this.#ship(world.newId(), [{ OS: 'plan9' }]),
      shipTooSlowly: () => this.#ship(world.newId(), undefined, 1),
      rollBackImages: () => world.send('stack.rollback', { id: stack, timeoutMs: 60_000 }, asKey),
      restart: () => world.send('stack.restart', { id: stack, timeoutMs: 60_000 }, asKey),
      deployStaleTag: () => this.#keepingImage(() => this.#deploy({ replace: true })),
      deployKeeping: () =>
        this.#keepingImage(() => this.#deploy({ replace: true, shipped: 'keep' })),
      deployUnmigrated: () => this.#deploy({ replace: true, shipped: 'replace' }, unmigrated),
      removeDatabase: () =>
        world.send('service.remove', { id: world.store.serviceByName('team_db')?.id }),
    };
    const [name, step] = this.#random.pick(Object.entries(steps));
    history.push(name);
    try {
      step();
    } catch (error) {
      if (!(error instanceof Fault && ['AlreadyExists', 'FailedPrecondition'].includes(error.code)))
        throw error;
    }
  }

  observe(applied: readonly Applied[]): void {
    for (const { kind, before, after } of applied) {
      if (kind === 'task' && after?.serviceName === 'team_app')
        assert.notEqual(after.spec.ContainerSpec.Image, unmigrated, 'a gate was skipped');
      if (kind !== 'service' || !before || !/^team_(app|db)$/.test(before.spec.Name)) continue;
      assert(after, `${before.spec.Name} of a protected stack was removed`);
      if (this.#isAdministrator) continue;
      assert.deepEqual(
        after.spec.TaskTemplate.ContainerSpec.Env,
        [this.#variable],
        'a variable has changed',
      );
      if (before.spec.Name === 'team_db')
        assert.deepEqual(after.spec, before.spec, 'an unmarked service has changed');
    }
  }

  /** Once the faults are over, a ship reaches every replica. */
  async conclude(): Promise<void> {
    const scenario = this.#scenario;
    // The administrator gives up a migration that keeps failing.
    if (this.#hasMigration) this.#deploy({ replace: true, shipped: 'keep' });
    await scenario.run(120_000);
    this.#ship('last');
    await scenario.run(120_000);
    const images = containersOf(scenario.world, this.#app).map(
      ({ spec }) => spec.ContainerSpec.Image,
    );
    assert.deepEqual(images, [digestOf('last'), digestOf('last')]);
  }

  #ship(tag: string, Platforms?: readonly object[], timeoutMs = 60_000): void {
    const image = `good:${tag}`;
    const resolved = { [image]: { Image: digestOf(tag), Platforms } };
    this.#scenario.world.send(
      'stack.ship',
      { id: stack, images: [{ image }], resolved, timeoutMs },
      asKey,
    );
  }

  #keepingImage(deploy: () => void): void {
    const before = imageOf(this.#app);
    // If the last deploy had the failing migration, the file's tag is not stale: the administrator has changed it back.
    const isStale = !this.#hasMigration;
    deploy();
    if (isStale)
      assert.equal(imageOf(this.#app), before, 'a stale tag has replaced a shipped image');
  }

  #deploy(flags: object, image = digestOf('first')): void {
    const { world } = this.#scenario;
    // A key can ship after a failed migration only if nothing but the image is held back.
    const variable = image === unmigrated ? this.#variable : `V=${world.newId()}`;
    const specOf = (name: string, Image: string, label: string, Replicas: number) => ({
      Name: `${stack}_${name}`,
      Labels: { [label]: 'true' },
      Mode: { Replicated: { Replicas } },
      TaskTemplate: { ContainerSpec: { Image, Env: [variable] } },
    });
    const app = specOf('app', image, 'natswarm.ship', 2);
    const gated = { ...app, Labels: { ...app.Labels, 'natswarm.update.before': 'migrate' } };
    const specs = [
      ...(image === unmigrated ? [gated, failingMigration] : [app]),
      specOf('db', 'good:db', 'natswarm.protect', 1),
    ];
    this.#isAdministrator = true;
    try {
      world.send('release.submit', {
        id: stack,
        services: specs.map((spec) => ({ spec })),
        timeoutMs: 60_000,
        ...flags,
      });
      advanceFetches(world);
      this.#variable = variable;
    } finally {
      this.#isAdministrator = false;
    }
  }
}
