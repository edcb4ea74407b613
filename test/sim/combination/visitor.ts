import { strict as assert } from 'node:assert';
import type { Task } from '../../../domain/model/objects.ts';
import type { Site } from '../../../domain/model/proxy.ts';
import { textDigest } from '../../../domain/orchestration/network/table-digest.ts';
import { sitesChecked } from '../../../domain/proxy/checks.ts';
import { drainTermsOf } from '../../../domain/proxy/drain.ts';
import { affectsSites, sitesOf } from '../../../domain/proxy/sites.ts';
import { domainsOf } from '../../../domain/proxy/status.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { isWanted } from '../../../domain/common/task-state.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';
import { listen, serve } from '../../unit/domain/proxy/world.ts';
import { containersOf, isUp } from './containers.ts';

export const siteHosts = ['web.example', 'other.example'] as const;

/** An image decides where its tasks listen. */
const portOf = ({ spec }: Task): number => (textDigest(spec.ContainerSpec.Image) % 3 ? 80 : 3_000);

/** And whether they only accept connections. */
const isMute = ({ spec }: Task): boolean => textDigest(spec.ContainerSpec.Image) % 7 === 0;

/** The proxy and its visitors. What a request gets follows from the proxy's configuration and the containers, never from a status. */
export class Visitor {
  readonly #world: World;
  /** What the proxy was last told. */
  #sites: readonly Site[] | undefined;
  /** The configuration of each proxy, by its task's ID. One on an outdated node keeps serving the last that it got. */
  readonly #loaded = new Map<string, readonly Site[]>();

  constructor(world: World) {
    this.#world = world;
  }

  observe(applied: readonly Applied[]): void {
    if (applied.some(affectsSites)) this.#sites = undefined;
    this.#sites ??= sitesOf(this.#world.store);
  }

  /** The nodes report sockets and checks. Then each status must say what a request gets. */
  visit(): void {
    const world = this.#world;
    const proxyId = world.store.get('proxy', 'proxy')?.serviceId ?? '';
    for (const service of ['web', proxyId]) serve(world, service);
    for (const task of this.#live('web'))
      if (world.store.node(task.nodeId)) {
        const [port, state] = [portOf(task), isMute(task) ? 'overdue' : 'given'] as const;
        listen(world, task, { open: [port], responses: [{ port, state }] });
      }
    const sites = this.#sites ?? sitesOf(world.store);
    assert.deepEqual(sites, sitesOf(world.store), 'the proxy has missed a change');
    for (const { id, nodeId } of this.#live(proxyId).filter(({ desired }) => isWanted(desired))) {
      this.#loaded.set(id, sites);
      const results = sites.map(({ host, digest = 0 }) => ({ host, digest }));
      world.apply(sitesChecked(world.store, nodeId, id, results));
    }
    // the proxies have caught up, so no stopping task has a reason to wait for them
    for (const { id, nodeId } of this.#live('web').filter(({ desired }) => !isWanted(desired)))
      assert(drainTermsOf(world.store, nodeId, id).isDropped, `${id} waits for a proxy`);
    const proxies = containersOf(world, { id: proxyId }).filter(
      ({ id, desired }) => isWanted(desired) && this.#loaded.has(id),
    );
    for (const { ID, Status } of domainsOf(world.store, world.now)) {
      const siteIn = (all: readonly Site[] = []): Site | undefined =>
        all.find(({ host }) => host === ID);
      const [route] = siteIn(sites)?.routes ?? [];
      const lags = proxies.some(
        ({ id }) => siteIn(this.#loaded.get(id))?.digest !== siteIn(sites)?.digest,
      );
      const { backends = [], guardedBackends = backends, isHeld } = route ?? {};
      const answering = guardedBackends.map((backend) => this.#answering(backend));
      const isServed =
        proxies.length > 0 && answering.flat().some(({ desired }) => isWanted(desired));
      const hangs = answering.flat().some((task) => isWanted(task.desired) && isMute(task));
      assert.equal(Status === 'ok', isServed && !isHeld && !hangs && !lags, `${ID} is ${Status}`);
      // tasks on silent nodes keep their visitors only while no other one can take them
      const isLastResort = guardedBackends.every((backend) => this.#isKeptAt(backend));
      assert(
        isHeld ?? (isLastResort || answering.every(({ length }) => length > 0)),
        `${ID} has a dead backend`,
      );
      const isDue = this.#live('web').some(
        (task) => isWanted(task.desired) && this.#isLabelled(task),
      );
      assert(isServed || !isDue || proxies.length === 0, `${ID} does not use a task that listens`);
    }
  }

  /** Whether a task of the present spec listens where the labels say. */
  #isLabelled(task: Task): boolean {
    const { spec, specVersion } = this.#world.service('web');
    const port = Number(spec.Labels['natswarm.http.port'] ?? 80);
    return task.specVersion === specVersion && portOf(task) === port;
  }

  #live(service: string): readonly Task[] {
    const { store } = this.#world;
    return this.#world
      .tasks(service)
      .filter(
        ({ status, nodeId }) =>
          status.state === 'running' && store.node(nodeId)?.status.state === 'ready',
      );
  }

  #isKeptAt(backend: string): boolean {
    const world = this.#world;
    return world
      .tasks('web')
      .some(
        (task) => isWanted(task.desired) && !isUp(world, task.nodeId) && this.#isAt(backend, task),
      );
  }

  #answering(backend: string): readonly Task[] {
    const containers = containersOf(this.#world, this.#world.service('web'));
    return containers.filter((task) => this.#isAt(backend, task));
  }

  /**
   * A task is reached at its own addresses, and at its service's virtual IPs. Nobody can know its port if its node was lost
   * before the first report.
   */
  #isAt(backend: string, task: Task): boolean {
    const { virtualIps = [] } = this.#world.service('web').endpoint ?? {};
    const isPortUnknown = task.sockets === undefined && !isUp(this.#world, task.nodeId);
    return [...(task.addresses ?? []), ...virtualIps].some(({ address }) =>
      isPortUnknown ? backend.startsWith(`${address}:`) : backend === `${address}:${portOf(task)}`,
    );
  }
}
