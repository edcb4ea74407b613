// Implements swarm.ts on this version's simulation. No other file of the differential search imports the product's internals.

import { EngineError } from '../../../actors/agent/ports/executor.ts';
import { nodeView } from '../../../api/view/node.ts';
import { releaseView } from '../../../api/view/release.ts';
import { serviceView } from '../../../api/view/service.ts';
import type { Task } from '../../../domain/model/objects.ts';
import type { View } from '../../../domain/store/view.ts';
import { drawOptions, type SimOptions } from '../options.ts';
import { boot } from '../world/boot.ts';
import { Cluster } from '../world/cluster.ts';
import type { SimHost } from '../world/daemon.ts';
import { SimVolumes } from '../world/volumes.ts';
import { leave } from './leave.ts';
import type { Container, Host, OpenSwarm, Surroundings } from './swarm.ts';

const dayMs = 86_400_000;

const optionsOf = ({ seed, managers, memoryGib }: Surroundings): SimOptions => ({
  ...drawOptions(seed),
  nodes: memoryGib.length,
  managers,
  heartbeatPeriodMs: 5_000,
  clockSkewMs: 0,
  clockDrift: 0,
  busLatencyMs: [1, 5],
  logDelayMs: [1, 5],
  engineCallMs: 100,
  engineGraceMs: 60_000,
  historyLimit: 5,
  checkpointEvery: 1_000,
  releases: { job: false, check: false, canary: false, image: true, load: false },
});

function containerOf(view: View, { id, serviceName, spec }: Task): Container {
  const { Image, Args = [], Env = [], Secrets = [], Mounts = [] } = spec.ContainerSpec;
  return {
    id,
    service: serviceName,
    image: Image,
    args: Args,
    env: Env,
    secrets: Secrets.map(({ SecretID }) => view.get('secret', SecretID)?.spec.Data ?? ''),
    volumes: Mounts.flatMap(({ Source }) => Source ?? []),
  };
}

/** Lets the surroundings decide what the host's engine and containers do. */
function connect(view: View, host: SimHost, index: number, surroundings: Surroundings): Host {
  const { engine } = host;
  const containers = new Map<string, Container>();
  const disk = new SimVolumes(host.id, { reach: () => undefined });
  const size = surroundings.memoryGib[index] ?? 0;
  const resources = { nanoCpus: size * 1e9, memoryBytes: size * 2 ** 30 };
  const create = engine.createNow.bind(engine);
  Object.defineProperty(engine, 'description', { value: { ...engine.description, resources } });
  host.volumes = (process) => disk.guarded(process);
  engine.missingImages.has = (image) => !surroundings.hasImage(index, image);
  engine.interfere = (operation) =>
    operation === 'create' && surroundings.refusesContainer(index)
      ? new EngineError('read-only file system', false)
      : undefined;
  engine.createNow = (task, imageId) => {
    const created = create(task, imageId);
    if (created instanceof Error || containers.has(task.id)) return created;
    const container = containerOf(view, task);
    containers.set(task.id, container);
    for (const name of container.volumes) disk.data.set(name, 'data');
    return Object.assign(created, { program: surroundings.behaviourOf(index, container) });
  };
  return {
    id: host.id,
    isLeader: () => host.isLeading,
    containers: () =>
      [...engine.all()]
        .filter(({ state, health }) => state === 'running' && ['none', 'healthy'].includes(health))
        .flatMap(({ task }) => containers.get(task.id) ?? []),
    powerOff() {
      host.kill();
      engine.powerOff();
    },
    stopEngine: () => engine.down(),
    hangEngine: () => engine.hang(),
    killDaemon: () => host.kill(),
    leave: (nodeId) => leave(host, nodeId),
    repair() {
      if (!engine.isUp) {
        engine.up();
        engine.resume();
      }
      host.start();
    },
  };
}

export const openSwarm: OpenSwarm = async (surroundings) => {
  const cluster = new Cluster(optionsOf(surroundings), { checks: [] });
  const { clock } = cluster;
  const { store } = cluster.audit;
  const hosts = cluster.hosts.map((host, index) => connect(store, host, index, surroundings));
  await boot(cluster);
  return {
    hosts,
    now: () => clock.now(),
    setTimeout: (run, ms) => void clock.setTimeout(run, ms),
    runUntil: (isDone) => cluster.run(dayMs, isDone),
    command: (name, body) => cluster.command(name, body),
    service(name) {
      const service = store.serviceByName(name);
      return service && serviceView(service);
    },
    node(id) {
      const node = store.node(id);
      return node && nodeView(node, '');
    },
    release(id) {
      const release = store.get('release', id);
      return release && releaseView(release);
    },
    jobOutcome: (name) => store.serviceByName(name)?.jobEnd?.outcome,
    close: () => cluster.end(),
  };
};
