import { strict as assert } from 'node:assert';
import { rollbackOf } from '../../../domain/interface/commands/release.ts';
import { planStack } from '../../../domain/interface/commands/releases/plan-stack.ts';
import { Fault } from '../../../domain/common/errors.ts';
import type { Service, Task } from '../../../domain/model/objects.ts';
import { endedItself } from '../../../domain/model/task-phase.ts';
import { outageGraceLabel } from '../../../domain/spec/labels/outage.ts';
import { currentOf, unfinishedOf } from '../../../domain/releases/history.ts';
import type { Random } from '../../../simulation/random.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';
import { advanceFetches } from '../../unit/domain/releases/fetches.ts';
import { containersOf, isUp, lacksContainers } from './containers.ts';

/** What the containers of one version have shown. One that ran only briefly stays `unknown`. */
interface Version {
  readonly image: string;
  verdict: 'unknown' | 'ran well' | 'bad';
  /** Since when the whole stack runs with it. */
  since?: number | undefined;
  crashes: number;
}

const provenMs = 90_000;
const imageOf = ({ spec }: Task): string => spec.ContainerSpec.Image;

/** A stack that is changed by releases and by the docker CLI. Its database keeps its data in a bind mount, without a constraint. */
export class Shop {
  isDatabaseAway = false;
  readonly #world: World;
  readonly #update: object;
  /** In the order in which users have asked for them. */
  readonly #versions: Version[] = [];
  #databaseLabels: Record<string, string> = {};
  #databaseImage = 'good:db';

  constructor(world: World, random: Random, given: object = {}) {
    this.#world = world;
    this.#update = {
      Parallelism: 1,
      Order: random.pick(['start-first', 'stop-first']),
      FailureAction: random.pick(['pause', 'pause', 'rollback', 'continue']),
      ...given,
    };
    this.deploy('good:0');
  }

  get app(): Service {
    return this.#world.store.serviceByName('shop_app') as Service;
  }

  get database(): Service {
    return this.#world.store.serviceByName('shop_db') as Service;
  }

  /** Whether the application crashes for lack of a database that it can use. */
  get lacksDatabase(): boolean {
    return this.isDatabaseAway || this.#isDatabaseIncompatible;
  }

  get #isDatabaseIncompatible(): boolean {
    return containersOf(this.#world, this.database).some((task) =>
      imageOf(task).startsWith('incompatible'),
    );
  }

  deploy(image: string, flags: object = {}): void {
    this.#submit(image, flags);
    this.#ask(image);
  }

  /** `natswarm deploy || natswarm release rollback shop`, with an image that no registry has. Returns whether it was tried. */
  deployMissingImage(): boolean {
    const world = this.#world;
    const isProtected = containersOf(world, this.app).some(({ nodeId, desired }) => {
      const { status, spec } = world.store.node(nodeId) ?? {};
      return desired === 'running' && status?.state === 'ready' && spec?.Availability === 'active';
    });
    if (!isProtected) return false;
    const objects = (): unknown => [...world.store.list('service'), ...world.store.list('task')];
    const before = objects();
    this.#submit('missing:1', { rollbackOnFailure: true }, { FailureAction: 'pause' });
    assert.deepEqual(objects(), before, 'a missing image has changed the stack');
    const { failure: cause, loop, number } = currentOf(world.store, 'shop') ?? {};
    const failure = cause?.isExcused && !cause.isUnproven ? undefined : cause;
    const tasks = [this.app, this.database].flatMap(({ id }) => world.tasks(id));
    const hasCrashed = tasks.some((task) => endedItself(task) || task.exits?.length);
    if (this.#wouldGoBack()) {
      assert(failure ?? loop ?? hasCrashed, `a rollback would undo the sound release ${number}`);
      this.rollBack();
      return true;
    }
    assert(!failure, `a rollback would keep the failed release ${number}`);
    world.send('release.rollback', { id: 'shop', timeoutMs: 60_000 });
    advanceFetches(world);
    assert.deepEqual(objects(), before, 'an empty rollback has changed the stack');
    return true;
  }

  /** `natswarm release rollback --dry-run shop`. It is refused only if it tries to go back. */
  #wouldGoBack(): boolean {
    const { store, now } = this.#world;
    let count = 0;
    try {
      return !rollbackOf(store, { now, newId: () => `planned${++count}` }, 'shop', undefined)
        .isEmpty;
    } catch (error) {
      if (error instanceof Fault) return true;
      throw error;
    }
  }

  /**
   * Deploys an image that nodes pull slowly. Meanwhile, a user sets a label that the deploy leaves alone, and the leader changes.
   * The user must find both the image and the label afterwards.
   */
  deployAndRelabel(image: string): void {
    const world = this.#world;
    const label = `note.${world.newId()}`;
    this.#submit(image, {}, {}, () => {
      for (const { id, spec } of [this.app, this.database])
        world.request(id, { Labels: { ...spec.Labels, [label]: 'kept' } });
      world.changeLeader();
    });
    this.#ask(image);
    assert.equal(this.#image, image);
    for (const { spec } of [this.app, this.database])
      assert.equal(spec.Labels[label], 'kept', `the deploy has undone a change of ${spec.Name}`);
  }

  /**
   * Deploys a fix with `--rollback-on-failure` while the database's node is down. If the application runs it well, the user must
   * still find it afterwards, also after a deploy with a wrong tag. Returns whether it was tried.
   * @param wait lets time pass
   */
  async deployBesideOutage(image: string, wait: (ms: number) => Promise<void>): Promise<boolean> {
    const world = this.#world;
    // otherwise the database would move to another node
    this.#databaseLabels = { [outageGraceLabel]: '2h' };
    this.deploy(`${image}-before`);
    await wait(40_000);
    const [database] = containersOf(world, this.database);
    if (database === undefined || unfinishedOf(world.store, 'shop')) return false;
    world.lose(database.nodeId);
    this.deploy(image, { rollbackOnFailure: true });
    await wait(55_000);
    const ran = containersOf(world, this.app).filter(
      (task) => imageOf(task) === image && world.now - (task.runningAt ?? world.now) >= 20_000,
    );
    await wait(25_000);
    const stays = ran.length === 2 && ran.every(({ nodeId }) => isUp(world, nodeId));
    if (stays) assert.equal(this.#image, image, 'a good fix was undone');
    this.deployMissingImage();
    return true;
  }

  /**
   * Deploys a database that crashes the unchanged application, and two fixes that do so too. A rollback must return to the database
   * with which the application ran.
   * @param wait lets time pass
   */
  async breakThroughDatabase(image: string, wait: (ms: number) => Promise<void>): Promise<void> {
    const world = this.#world;
    const sound = this.#databaseImage;
    this.deploy(image);
    await wait(40_000);
    if (currentOf(world.store, 'shop')?.outcome !== 'succeeded') return;
    for (const attempt of [1, 2, 3]) {
      this.#databaseImage = `incompatible:${attempt}`;
      this.#submit(image, {});
      await wait(70_000);
    }
    this.#databaseImage = sound;
    world.send('release.rollback', { id: 'shop', timeoutMs: 60_000 });
    advanceFetches(world);
    const restored = [this.#image, this.database.spec.TaskTemplate.ContainerSpec.Image];
    assert.deepEqual(
      restored,
      [image, sound],
      `the rollback has restored ${restored.join(' and ')}`,
    );
    this.#ask(image);
  }

  #submit(Image: string, flags: object, update: object = {}, duringFetch?: () => void): void {
    const Mounts = [{ Type: 'bind', Source: '/srv/db', Target: '/db' }];
    const specs = [
      {
        Name: 'shop_app',
        Mode: { Replicated: { Replicas: 2 } },
        UpdateConfig: { ...this.#update, ...update },
        TaskTemplate: { ContainerSpec: { Image } },
      },
      {
        Name: 'shop_db',
        Labels: this.#databaseLabels,
        TaskTemplate: { ContainerSpec: { Image: this.#databaseImage, Mounts } },
      },
    ];
    const services = specs.map((spec) => ({ spec }));
    const request = { id: 'shop', services, timeoutMs: 60_000, replace: true, ...flags };
    this.#world.send('release.submit', request);
    duringFetch?.();
    advanceFetches(this.#world);
  }

  /** `docker service update --image`. */
  update(image: string): void {
    this.#world.request(this.app.id, { image });
    this.#ask(image);
  }

  /** `natswarm release rollback shop`. */
  rollBack(): void {
    const earlier = this.#versions.slice(0, -1);
    // after an automatic rollback, the present version is the one that has returned
    const hasReturned = this.#image !== this.#versions.at(-1)?.image;
    const proven = earlier.flatMap(({ verdict }, i) => (verdict === 'ran well' ? i : []));
    const from = proven.at(hasReturned ? -2 : -1);
    const { spec } = this.app;
    try {
      this.#world.send('release.rollback', { id: 'shop', timeoutMs: 60_000 });
    } catch (error) {
      assert(from === undefined || !(error instanceof Fault), `no rollback: ${String(error)}`);
      throw error;
    }
    advanceFetches(this.#world);
    const right = earlier.slice(from).filter(({ verdict }) => verdict !== 'bad');
    assert(
      from === undefined || right.some(({ image }) => image === this.#image),
      `the rollback has restored ${this.#image}, and not ${right.map(({ image }) => image).join(' or ')}`,
    );
    // a rollback that changes nothing, as after a wrong tag, makes no version
    if (hasReturned || this.app.spec !== spec) this.#ask(this.#image);
  }

  /** @param isOwnFault false if only its node lacks something */
  crashed(task: Task, isOwnFault: boolean): void {
    const version = this.#present;
    if (task.serviceId !== this.app.id || version.image !== imageOf(task)) return;
    version.since = undefined;
    // each of the two replicas has been restarted several times
    const isLooping = ++version.crashes >= 8 && isOwnFault && !this.#isDatabaseIncompatible;
    if (version.verdict !== 'bad') version.verdict = isLooping ? 'bad' : 'unknown';
  }

  work(): void {
    const world = this.#world;
    advanceFetches(world);
    world.apply(planStack(world.store, 'shop', world.ctx()).changes);
    const version = this.#present;
    const isWhole =
      ![this.app, this.database].some((one) => lacksContainers(world, one)) &&
      containersOf(world, this.app).every((task) => imageOf(task) === version.image);
    version.since = isWhole ? (version.since ?? world.now) : undefined;
    // a sound version whose containers run again has crashed for a cause outside of it
    const isBack = version.image.startsWith('good') && containersOf(world, this.app).length > 0;
    const isOutlived = containersOf(world, this.app).every(
      ({ runningAt = 0 }) => world.now - runningAt >= 10_000,
    );
    if (isBack && isOutlived && version.crashes > 0)
      [version.verdict, version.crashes] = ['unknown', 0];
    const hasRun = world.now - (version.since ?? world.now) >= provenMs;
    if (hasRun) version.verdict = version.crashes === 0 ? 'ran well' : 'unknown';
  }

  get #image(): string {
    return this.app.spec.TaskTemplate.ContainerSpec.Image;
  }

  /** The last one that was asked for, or the one that an automatic rollback has brought back. */
  get #present(): Version {
    const returned = this.#versions.findLast(({ image }) => image === this.#image);
    return returned ?? (this.#versions.at(-1) as Version);
  }

  #ask(image: string): void {
    for (const version of this.#versions) version.since = undefined;
    this.#versions.push({
      image,
      verdict: image.startsWith('broken') ? 'bad' : 'unknown',
      crashes: 0,
    });
  }
}
