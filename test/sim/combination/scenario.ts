import { schedules } from '../../../actors/manager/leader/reconcile/schedules.ts';
import { isDown, isLostWith } from '../../../domain/model/node-state.ts';
import type { Task } from '../../../domain/model/objects.ts';
import type { UpdateConfig } from '../../../domain/model/spec.ts';
import {
  recordCheckResult,
  dueCheckOf,
} from '../../../domain/orchestration/planners/update-check.ts';
import type { VolumePolicy } from '../../../domain/spec/labels/volume.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import {
  clusterOf,
  type Fate,
  forever,
  replicas,
  seconds,
  specOf,
} from '../../unit/domain/orchestration/planners/world.ts';
import { certify, serve, withProxy } from '../../unit/domain/proxy/world.ts';
import { Random } from '../../../simulation/random.ts';
import { Disks } from './disks.ts';
import { checkLastReplica } from './last-replica.ts';
import { OnCall } from './on-call.ts';
import { Outages } from './outages.ts';
import { Shop } from './shop.ts';
import { Subscriber } from './subscriber.ts';
import { siteHosts, Visitor } from './visitor.ts';

export const canaryWaitMs = 40_000;
export const uploadsPath = '/srv/uploads';
export const replicasMax = 9;
/** The update window is open in the first half of this period. */
export const windowPeriodMs = 120_000;

/** The name of an image says how its tasks behave. */
const fates: Readonly<Record<string, (task: Task) => Fate>> = {
  broken: () => ({ fails: 'starting' }),
  late: () => ({ runsMs: 25_000, ends: 'failed' }),
  partial: ({ slot }) => (slot === 1 ? forever : { fails: 'starting' }),
  finishing: () => ({ runsMs: 8_000, ends: 'complete' }),
};
export const imageOf = ({ spec }: Pick<Task, 'spec'>): string => spec.ContainerSpec.Image;

type Policy = '' | 'default' | VolumePolicy;

function drawFeatures(random: Random) {
  const isGlobal = random.chance(0.2);
  return {
    isGlobal,
    canaries: random.pick([0, 1, 1, 2]),
    hasCheck: random.chance(0.4),
    hasJob: random.chance(0.4),
    hasWindow: random.chance(0.25),
    autoscales: !isGlobal && random.chance(0.5),
    /** The policy of its volumes; '' for a service without any. The policy `default` has no label. */
    policy: isGlobal ? '' : (random.weighted({ '': 3, pinned: 4, prefer: 2, any: 1 }) as Policy),
    isRouted: random.chance(0.4),
    hasDirectory: random.chance(0.3),
    hasShop: random.chance(0.5),
    grace: random.weighted({ '': 4, '0s': 1, '2m': 1 }),
  };
}

/** A cluster in which the service `web` uses a random subset of the features. */
export class Scenario {
  readonly nodeIds = ['n1', 'n2', 'n3', 'n4'];
  readonly world = clusterOf(this.nodeIds.length);
  readonly disks = new Disks(this.world);
  readonly visitor = new Visitor(this.world);
  readonly subscriber = new Subscriber(this.world);
  readonly onCall = new OnCall(this.world);
  readonly outages = new Outages(this);
  readonly shop: Shop | undefined;
  readonly random: Random;
  readonly features: ReturnType<typeof drawFeatures>;
  /** Images that have responded to a check. */
  readonly checkedImages = new Set<string>();
  /** Images whose containers crash from now on, as after the loss of something that they need. */
  readonly spoiled = new Set<string>();
  /** If there are any, the shop's application starts only on these. */
  readonly pickyNodes = new Set<string>();

  /** Whether the disks and the leader's reconcilers of volumes work, which is slow. */
  hasVolumes: boolean;
  /** Further periodic work of the leader. */
  readonly chores: (() => void)[] = [];

  readonly #destroyed = new Set<string>();
  /** The old node IDs of servers that have joined again. */
  readonly #left = new Set<string>();

  constructor(seed: number, given: Partial<Scenario['features']> = {}, shopUpdate: object = {}) {
    const { world, disks } = this;
    this.random = new Random(seed, 'combination');
    this.features = { ...drawFeatures(this.random), ...given };
    this.hasVolumes = this.features.policy !== '';
    world.onApplied = (applied) => this.observe(applied);
    world.fate = (task) =>
      disks.fateOf(task) ??
      this.#misfortuneOf(task) ??
      fates[imageOf(task).replace(/:.*/, '')]?.(task) ??
      forever;
    world.onReport = (task, state) => {
      const { serviceId, id } = task;
      if (state === 'failed') {
        this.onCall.crashed(task);
        this.shop?.crashed(task, this.pickyNodes.size === 0);
      }
      if (serviceId !== 'web' || state !== 'failed') return;
      this.subscriber.expect('failed', id);
      if (this.#isInGrace(task)) this.subscriber.spare(id);
    };
    world.onLost = (nodeId) => {
      for (const task of isDown(world.store.node(nodeId)) ? [] : world.tasks('web'))
        if (task.nodeId === nodeId && task.status.state === 'running')
          this.subscriber.expect('lost', task.id);
    };
    world.stopMs = () => this.random.pick([0, 0, 4_000]);
    world.create('migrate', {
      Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
      image: 'finishing:1',
      task: { RestartPolicy: { Condition: 'none' } },
    });
    world.create('urgent', {
      ...replicas(0),
      Labels: { 'natswarm.priority': '10' },
      task: { Resources: { Reservations: { NanoCPUs: 8e9 } } },
    });
    if (this.features.isRouted) withProxy(world);
    for (const host of this.features.isRouted ? siteHosts : []) certify(world, host);
    this.#createWeb();
    if (this.features.policy && this.features.hasDirectory) this.#createUploads();
    const Data = btoa('RESTIC_REPOSITORY=/backups\nRESTIC_PASSWORD=x');
    world.send('secret.create', { spec: { Name: 'restic', Data } });
    this.shop = this.features.hasShop ? new Shop(world, this.random, shopUpdate) : undefined;
  }

  #misfortuneOf(task: Task): Fate | undefined {
    const { serviceName, nodeId, status } = task;
    if (this.spoiled.has(imageOf(task))) return { runsMs: 2_000, ends: 'failed' };
    // A broken image must not get as far as the database, or it would run once that has returned.
    const canStart = !imageOf(task).startsWith('broken');
    if (serviceName === 'shop_app' && this.shop?.lacksDatabase && canStart)
      return { runsMs: 1_000, ends: 'failed' };
    const isElsewhere = this.pickyNodes.size > 0 && !this.pickyNodes.has(nodeId);
    const isNew = status.state !== 'running';
    return serviceName === 'shop_app' && isElsewhere && isNew ? { fails: 'starting' } : undefined;
  }

  observe(applied: readonly Applied[]): void {
    if (this.features.policy === '') checkLastReplica(this.world, 'web', applied);
    this.subscriber.observe(applied);
    this.outages.observe(applied);
    this.disks.observe(applied);
    if (this.features.isRouted) this.visitor.observe(applied);
  }

  #createWeb(): void {
    const { world, random, features } = this;
    const secret = world.send('secret.create', { spec: { Name: 'key', Data: 'MA==' } });
    const File = { Name: 'key', UID: '0', GID: '0', Mode: 0o400 };
    const UpdateConfig: UpdateConfig = {
      Parallelism: random.pick([0, 1, 2]),
      Monitor: 15 * seconds,
      FailureAction: random.pick(['pause', 'continue', 'rollback', 'rollback'] as const),
      MaxFailureRatio: random.pick([0, 0, 0.4]),
      Order: random.pick(['start-first', 'stop-first'] as const),
    };
    const spec = specOf('web', {
      ...(features.isGlobal ? { Mode: { Global: {} } } : replicas(4)),
      Labels: this.#labels(),
      UpdateConfig,
      task: {
        ContainerSpec: {
          Image: 'good:0',
          ...(features.policy && {
            Mounts: [{ Type: 'volume', Source: 'data-{{.Task.Slot}}', Target: '/data' }],
          }),
          ...(features.isRouted && { Labels: { 'natswarm.secrets.env': 'KEY=key' } }),
          Secrets: [{ SecretID: secret.id, SecretName: 'key', File }],
        },
        Resources: { Reservations: { NanoCPUs: 1e9 } },
        Networks: [{ Target: 'back' }],
      },
    });
    world.send('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
    world.send('service.create', { spec }, { newId: () => 'web' });
  }

  #createUploads(): void {
    const Mounts = [{ Type: 'bind', Source: `${uploadsPath}/images`, Target: '/images' }] as const;
    this.world.create('uploads', {
      ...replicas(1),
      Labels: { 'natswarm.directories': uploadsPath },
      task: { ContainerSpec: { Image: 'good:0', Mounts } },
    });
  }

  #labels(): Record<string, string> {
    const { canaries, hasCheck, hasJob, hasWindow, autoscales, policy } = this.features;
    return {
      ...(this.features.isRouted && { 'natswarm.http.host': 'web.example' }),
      ...(this.features.grace && { 'natswarm.outage.grace': this.features.grace }),
      ...(policy && policy !== 'default' && { 'natswarm.volumes': policy }),
      ...(canaries > 0 && {
        'natswarm.update.canary': `${canaries}`,
        'natswarm.update.canary.wait': `${canaryWaitMs / 1_000}s`,
      }),
      ...(hasCheck && { 'natswarm.update.check': 'http://:80/' }),
      ...(hasJob && { 'natswarm.update.before': 'migrate' }),
      ...(hasWindow && {
        'natswarm.update-window': '*/2 * * * *',
        'natswarm.update-window.duration': '1m',
      }),
      ...(autoscales && {
        'natswarm.scale.min': '0',
        'natswarm.scale.max': `${replicasMax}`,
        'natswarm.scale.cpu': '70%',
      }),
    };
  }

  #isInGrace(task: Task): boolean {
    const node = this.world.store.node(task.nodeId);
    return isDown(node) && !isLostWith(node, task);
  }

  /** The node and its disk never return. */
  destroy(id: string): void {
    if (!this.nodeIds.includes(id)) return;
    this.world.lose(id);
    this.disks.destroy(id);
    this.#destroyed.add(id);
  }

  /**
   * The server leaves the swarm and joins again, with its hostname, address and disk. Returns its new node ID.
   * @param removesOldNode false leaves the old node down until `repairNodes`
   */
  rejoin(oldId: string, removesOldNode: boolean): string {
    const { world, nodeIds } = this;
    const id = `n${world.newId()}`;
    const hostname = world.store.node(oldId)?.description?.hostname;
    world.lose(oldId);
    if (removesOldNode) world.send('node.remove', { id: oldId });
    this.#left.add(oldId);
    this.disks.rejoin(oldId, id);
    nodeIds[nodeIds.indexOf(oldId)] = id;
    world.addNode(id, {}, hostname);
    return id;
  }

  bringBack(id: string): void {
    const { world } = this;
    for (const task of world.tasks('web'))
      if (task.nodeId === id && this.#isInGrace(task)) this.subscriber.spare(task.id);
    if (world.store.node(id)?.status.state === 'down') world.back(id);
  }

  /** Brings lost nodes back, replaces destroyed ones, and removes those that have left. */
  repairNodes(): void {
    const { world, nodeIds, disks } = this;
    for (const id of this.#left) if (world.store.node(id)) world.send('node.remove', { id });
    for (const [i, old] of nodeIds.entries()) {
      const id = this.#destroyed.has(old) ? `n${world.newId()}` : old;
      if (id !== old) {
        world.send('node.remove', { id: old });
        world.addNode((nodeIds[i] = id));
      }
      this.bringBack(id);
      world.node(id, { spec: { Availability: 'active' } });
      disks.on(id).isFull = false;
    }
  }

  /** Lets time pass, with the leader's periodic work. */
  async run(ms: number): Promise<void> {
    const { world } = this;
    for (let left = ms; left >= 0; left -= 5_000) {
      world.run(Math.min(left, 5_000));
      if (this.hasVolumes) await this.disks.work();
      await this.subscriber.work();
      this.shop?.work();
      for (const chore of this.chores) chore();
      await this.onCall.work();
      serve(world, 'web');
      if (this.features.isRouted) this.visitor.visit();
      world.apply(schedules.plan(world.store, 'web', world.ctx()).changes);
      const due = dueCheckOf(world.store, 'web');
      const [image] = due?.tasks.map(imageOf) ?? [];
      if (due === undefined || image === undefined) continue;
      const error = image.startsWith('unhealthy') ? 'status 500' : undefined;
      if (error === undefined) this.checkedImages.add(image);
      world.apply(recordCheckResult(world.store, 'web', due.specVersion, error, world.now));
    }
  }
}
