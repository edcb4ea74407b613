import { strict as assert } from 'node:assert';
import { verifyPlanOf } from '../../../domain/volumes/recovery/verify-plan.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import { replicas } from '../../unit/domain/orchestration/planners/world.ts';
import type { Scenario } from './scenario.ts';

const id = 'vault';

/**
 * Tests the backups of a service that is constrained to trusted nodes, while other nodes gain and lose that trust. It judges by the nodes
 * that are sent the repository's secret or a test's job.
 */
export class BackupTests {
  readonly #scenario: Scenario;
  readonly #random: Random;
  /** The node label that the volume's `verify.constraint` requires, or else the service's constraint. */
  readonly #required: 'auditor' | 'trusted';
  readonly #labelled = new Set<string>();
  /** The node in the last command. */
  #named = '';
  #violation: string | undefined;

  constructor(scenario: Scenario, seed: number) {
    const { world, disks } = scenario;
    this.#scenario = scenario;
    this.#random = new Random(seed, 'backup tests');
    this.#required = this.#random.chance(0.3) ? 'auditor' : 'trusted';
    const override = { 'natswarm.backup.verify.constraint': 'node.labels.auditor==true' };
    const VolumeOptions = { Labels: this.#required === 'auditor' ? override : {} };
    const Mounts = [{ Type: 'volume', Source: id, Target: '/data', VolumeOptions }] as const;
    const Constraints = ['node.labels.trusted==true', 'node.hostname==n1'];
    this.#label('n1', 'trusted', true);
    this.#label('n3', this.#required, true);
    world.create(id, {
      ...replicas(1),
      task: { ContainerSpec: { Image: 'good:0', Mounts }, Placement: { Constraints } },
    });
    disks.onSecretSent = (nodeId) => this.#receives(nodeId, "the repository's secret");
  }

  /** Makes the first backup. Its test runs on the only other node that is allowed, which `node.hostname` would exclude. */
  async start(): Promise<void> {
    const { world } = this.#scenario;
    await this.#scenario.run(10_000);
    world.send('home.backup', { id, secret: 'restic', method: 'stop', keep: 'last=1' });
    await this.#scenario.run(20_000);
    world.send('home.verify', { id });
    await this.#scenario.run(15_000);
    const { hostname, error } = world.store.get('home', id)?.verification?.last ?? {};
    assert.deepEqual({ hostname, error }, { hostname: 'n3', error: undefined });
  }

  /** Throws a `Fault` if the swarm refuses the test. */
  step(): void {
    const { world, nodeIds } = this.#scenario;
    const random = this.#random;
    if (this.#violation !== undefined) assert.fail(this.#violation);
    if (random.chance(0.4))
      this.#label(random.pick(nodeIds.slice(1)), this.#required, random.chance(0.4));
    if (world.store.get('home', id)?.verification?.request || !random.chance(0.5)) return;
    this.#named = random.chance(0.2) ? random.pick(nodeIds) : '';
    world.send('home.verify', { id, node: this.#named });
  }

  observe(applied: readonly Applied[]): void {
    for (const { kind, before, after } of applied) {
      if (kind !== 'service' || before || !after || !verifyPlanOf(after.spec.TaskTemplate))
        continue;
      const [pin = ''] = after.spec.TaskTemplate.Placement?.Constraints ?? [];
      this.#receives(pin.replace('node.id==', ''), 'a copy of the data');
    }
  }

  /** Only notes a violation, because the reconciler would swallow an error. */
  #receives(nodeId: string, what: string): void {
    const isAllowed = this.#named ? nodeId === this.#named : this.#labelled.has(nodeId);
    if (!isAllowed) this.#violation ??= `the excluded node ${nodeId} has received ${what}`;
  }

  #label(nodeId: string, label: string, isSet: boolean): void {
    const { world } = this.#scenario;
    const node = world.store.node(nodeId);
    if (node === undefined) return;
    world.node(nodeId, { spec: { Labels: { ...node.spec.Labels, [label]: `${isSet}` } } });
    if (label === this.#required) this.#labelled[isSet ? 'add' : 'delete'](nodeId);
  }
}
