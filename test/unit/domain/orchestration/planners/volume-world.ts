// Volumes of the cluster in a small model of everything around the plans: nodes with containers and mounts, a storage that
// attaches disks, and a leader that may be lost between any two steps.

import { strict as assert } from 'node:assert';
import { sha256 } from '../../../../../actors/manager/leader/sha256.ts';
import { nodeVolumeOf } from '../../../../../domain/orchestration/sessions/node-volume.ts';
import { commands } from '../../../../../domain/interface/commands/mod.ts';
import { planVolume } from '../../../../../domain/orchestration/planners/plan-volume.ts';
import {
  isSameStep,
  type StepResult,
  stepDone,
  stepsToBegin,
  type VolumeStep,
} from '../../../../../domain/orchestration/planners/volume-steps.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import type { VolumeAccessMode } from '../../../../../domain/model/volume.ts';
import { isTerminal, isWanted, type TaskState } from '../../../../../domain/common/task-state.ts';
import { Cluster } from '../scheduler/cluster.ts';

interface Machine {
  readonly id: string;
  isOn: boolean;
  isConnected: boolean;
  /** Volumes that are mounted here. */
  readonly mounts: Set<string>;
  /** Containers by their tasks, with what they have mounted. */
  readonly containers: Map<string, string>;
}

/** A call that the leader has begun: it may have had its effect, whose result is not recorded yet. */
interface Call {
  readonly volume: string;
  readonly step: VolumeStep;
  result?: StepResult;
}

export const modes = {
  disk: { Scope: 'single', Sharing: 'none', MountVolume: {} },
  shared: { Scope: 'multi', Sharing: 'all', MountVolume: {} },
} as const satisfies Readonly<Record<string, VolumeAccessMode>>;
type VolumeName = keyof typeof modes;

export class VolumeWorld {
  readonly cluster = new Cluster();
  readonly machines = new Map<string, Machine>();
  /** What the storage has attached, as `volume node`. */
  readonly attached = new Set<string>();
  calls: Call[] = [];

  constructor(nodes: readonly string[]) {
    for (const id of nodes) {
      const csi = [{ PluginName: 'csi:latest', NodeID: `csi-${id}` }];
      this.cluster.node(id, { description: { csi } });
      const machine = { id, isOn: true, isConnected: true };
      this.machines.set(id, { ...machine, mounts: new Set(), containers: new Map() });
    }
    for (const [id, AccessMode] of Object.entries(modes)) {
      const spec = { Name: id, Labels: {}, Driver: { Name: 'csi' }, AccessMode };
      const object = { id, spec: { ...spec, Availability: 'active' as const }, publications: [] };
      this.cluster.apply([{ op: 'put', kind: 'volume', object }]);
    }
  }

  get store() {
    return this.cluster.store;
  }

  run(command: string, body: object): void {
    const ctx = { now: this.cluster.now, newId: () => 'x', random: () => 0, sha256 };
    const decided = commands[command]?.decide(this.store, ctx as never, body);
    this.cluster.apply(decided?.changes ?? []);
    this.check();
  }

  /** Starts a task of the volume's service, unless one runs where it can be reached. */
  orchestrate(volume: VolumeName): void {
    const tasks = [...this.store.list('task')].filter(({ serviceId }) => serviceId === volume);
    const wanted = tasks.filter(
      ({ desired, status }) => isWanted(desired) && !isTerminal(status.state),
    );
    const isLost = ({ nodeId }: Task): boolean =>
      nodeId !== '' && this.store.node(nodeId)?.status.state !== 'ready';
    for (const { id } of wanted.filter(isLost)) this.stop(id);
    if (wanted.some((task) => !isLost(task))) return;
    const Mounts = [{ Type: 'cluster', Source: volume, Target: '/data' } as const];
    const spec = { ContainerSpec: { Image: 'x', Mounts }, ForceUpdate: 0 };
    this.cluster.task(volume, { spec });
  }

  stop(id: string): void {
    this.cluster.apply([{ op: 'patch', kind: 'task', id, fields: { desired: 'shutdown' } }]);
  }

  /** The leader's next plan and new calls. */
  lead(): void {
    const ids = [...this.store.list('volume')].map(({ id }) => id);
    for (const id of ids) this.cluster.apply(planVolume(this.store, id, this.cluster.now));
    for (const id of ids) {
      assert.deepEqual(planVolume(this.store, id, this.cluster.now), []);
      const volume = this.store.get('volume', id);
      const running = this.calls.filter((call) => call.volume === id).map(({ step }) => step);
      if (volume !== undefined)
        for (const step of stepsToBegin(this.store, volume, running))
          this.calls.push({ volume: id, step });
    }
  }

  /** Carries a call out. A call that fails is forgotten, and made again. */
  act(call: Call): void {
    const { volume, step } = call;
    if (call.result !== undefined) return;
    const publications = this.store.get('volume', volume)?.publications ?? [];
    if (step.do === 'create') call.result = { info: { VolumeID: volume } };
    else if (step.do === 'remove') call.result = {};
    else if (step.do === 'leave') {
      if (!this.#unmount(step.nodeId, volume)) return this.drop(call);
      call.result = {};
    } else {
      const one = publications.find(({ nodeId }) => nodeId === step.nodeId);
      assert.equal(one?.pluginNode, `csi-${step.nodeId}`);
      const key = `${volume} ${step.nodeId}`;
      if (step.do === 'publish') this.attached.add(key);
      else {
        const machine = this.machines.get(step.nodeId);
        assert(!machine?.isOn || !machine.mounts.has(volume), `${volume} is mounted, and detached`);
        this.attached.delete(key);
      }
      call.result = {};
    }
    this.check();
  }

  /** Records the result of a call. */
  finish(call: Call): void {
    this.drop(call);
    if (call.result !== undefined)
      this.cluster.apply(stepDone(this.store, call.volume, call.step, call.result));
  }

  drop(call: Call): void {
    this.calls = this.calls.filter(
      (one) => one.volume !== call.volume || !isSameStep(one.step, call.step),
    );
  }

  /** The agent refuses while a task may use the volume. */
  #unmount(nodeId: string, volume: string): boolean {
    const machine = this.machines.get(nodeId);
    if (machine === undefined || !machine.isOn || !machine.isConnected) return false;
    if ([...machine.containers.values()].includes(volume)) return false;
    machine.mounts.delete(volume);
    return true;
  }

  /** One step of a task on its node, which knows the leader's state if it is connected. */
  work(machine: Machine): void {
    if (!machine.isOn || !machine.isConnected) return;
    for (const task of this.store.tasksOfNode(machine.id)) {
      const { id, status, volumes: [volume] = [] } = task;
      if (volume === undefined) continue;
      const hasContainer = machine.containers.has(id);
      const isOver = isTerminal(status.state) || !isWanted(task.desired);
      if (isOver) machine.containers.delete(id);
      if (isTerminal(status.state)) continue;
      if (isOver) this.#report(id, 'shutdown');
      else if (status.state === 'running' && !hasContainer) this.#report(id, 'failed');
      else if (!hasContainer && this.#mount(machine, volume.id)) {
        machine.containers.set(id, volume.id);
        this.#report(id, 'running');
      }
    }
    this.check();
  }

  #mount(machine: Machine, id: string): boolean {
    const volume = this.store.get('volume', id);
    try {
      if (volume === undefined) return false;
      nodeVolumeOf(this.store, volume, machine.id);
    } catch {
      return false;
    }
    machine.mounts.add(id);
    return true;
  }

  #report(id: string, state: TaskState): void {
    const status = { state, at: this.cluster.now, message: '' };
    this.cluster.apply([{ op: 'patch', kind: 'task', id, fields: { status } }]);
  }

  setState(nodeId: string, state: 'ready' | 'down'): void {
    const node = this.store.node(nodeId);
    if (node === undefined || node.status.state === state) return;
    const status = { ...node.status, state };
    this.cluster.apply([{ op: 'patch', kind: 'node', id: nodeId, fields: { status } }]);
  }

  powerOff(machine: Machine): void {
    machine.isOn = false;
    machine.mounts.clear();
    machine.containers.clear();
  }

  /** What must hold at every moment. */
  check(): void {
    const places = [...this.attached].filter((key) => key.startsWith('disk '));
    assert(places.length <= 1, `disk is attached to ${places.length} nodes`);
    const mounted = [...this.machines.values()].filter(({ mounts }) => mounts.has('disk'));
    assert(mounted.length <= 1, `disk is mounted on ${mounted.map(({ id }) => id).join()}`);
    for (const { id, mounts, containers } of this.machines.values()) {
      for (const volume of mounts)
        assert(this.attached.has(`${volume} ${id}`), `${volume} is mounted on ${id}, and detached`);
      for (const volume of containers.values())
        assert(mounts.has(volume), `a container on ${id} writes beside ${volume}`);
    }
  }
}
