import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { request } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { KeysReport } from '../../bus/key-bodies.ts';
import type { LogOptions } from '../../actors/agent/ports/executor.ts';
import type { ContainerPlace } from '../../actors/agent/ports/networks.ts';
import type { ByteStream } from '../../actors/byte-stream.ts';
import type { ResolvedImages } from '../../actors/manager/remote/image-names.ts';
import type { ImagesOfNode, PushOfNode } from '../../actors/manager/remote/images.ts';
import type { LogItem, NodeAway } from '../../actors/manager/remote/log-items.ts';
import type { LogReading } from '../../actors/manager/remote/task-logs.ts';
import type { NodeTree } from '../../actors/manager/remote/trees.ts';
import type { LocalState, LocalSwarm } from '../../api/ports.ts';
import { type Api, createApi } from '../../api/server.ts';
import type { NodeLoad } from '../../bus/protocol.ts';
import type { TreeRow } from '../../bus/tree-bodies.ts';
import type { LogChunk } from '../../domain/monitoring/logs/frames.ts';
import { daemonFault } from '../../domain/common/errors.ts';
import { newestLevel } from '../../domain/store/format/levels.ts';
import type { LogStatus } from '../../domain/managers/membership/log-status.ts';
import type { InitRequest, JoinRequest } from '../../domain/managers/membership/requests.ts';
import type { Cluster, Network, Node, Service, Task } from '../../domain/model/objects.ts';
import type { AttachRequest } from '../../domain/orchestration/network/attachable.ts';
import { type RealUse, unknownUse } from '../../domain/orchestration/scheduler/real-use.ts';
import { clusterDefaults } from '../../domain/spec/cluster.ts';
import { convertServiceSpec } from '../../domain/spec/service.ts';
import type { Applied, Change } from '../../domain/store/changes.ts';
import { Store } from '../../domain/store/store.ts';
import type { View } from '../../domain/store/view.ts';
import type { Used } from '../../domain/monitoring/usage/overview.ts';

export const wall = Date.UTC(2026, 10, 23, 17, 59, 48, 120);
export const nodeId = 'node1'.padEnd(25, '0');
export const serviceId = 'svc1'.padEnd(25, '0');
export const taskId = 'task1'.padEnd(25, '0');
const meta = { version: 7, createdAt: wall, updatedAt: wall };

export const spec = (input: object) =>
  convertServiceSpec(
    { Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'natswarm-web:1' } }, ...input },
    { apiVersion: '', newName: () => 'unnamed' },
  );

export const aNode = (more: Partial<Node> = {}): Node => ({
  id: nodeId,
  meta,
  spec: { Labels: { zone: 'a' }, Role: 'manager', Availability: 'active' },
  role: 'manager',
  description: {
    hostname: 'host1',
    featureLevel: newestLevel,
    platform: { architecture: 'x86_64', os: 'linux' },
    resources: { nanoCpus: 2e9, memoryBytes: 4e9 },
    engine: {
      version: '28.5.2',
      labels: { disk: 'ssd' },
      plugins: [
        { type: 'Volume', name: 'local' },
        { type: 'Log', name: 'json-file' },
      ],
    },
    tls: { trustRoot: 'PEM', issuerSubject: 'c3ViamVjdA==', issuerPublicKey: 'a2V5' },
  },
  status: { state: 'ready', message: '', addr: '10.0.0.1' },
  manager: {
    addr: '10.0.0.1:2377',
    bus: '',
    route: '',
    reachability: 'reachable',
    featureLevel: newestLevel,
  },
  ...more,
});

export const aService = (more: Partial<Service> = {}): Service => ({
  id: serviceId,
  meta,
  spec: spec({ Labels: { team: 'red' } }),
  specVersion: 1,
  ...more,
});

export const aTask = (more: Partial<Task> = {}): Task => ({
  id: taskId,
  meta,
  serviceId,
  slot: 1,
  nodeId,
  spec: aService().spec.TaskTemplate,
  specVersion: 1,
  serviceName: 'web',
  serviceLabels: { team: 'red' },
  status: {
    state: 'running',
    at: wall,
    message: 'started',
    container: { id: 'c1', pid: 42, exitCode: 0 },
  },
  desired: 'running',
  ...more,
});

export const networkId = 'net1'.padEnd(25, '0');
export const aNetwork = (
  spec: Partial<Network['spec']> = {},
  { id = networkId, third = 1 } = {},
): Network => ({
  id,
  meta,
  spec: {
    Name: 'back',
    Labels: {},
    Driver: 'overlay',
    Options: {},
    Internal: false,
    Attachable: false,
    Ingress: false,
    IPAM: { Driver: 'default', Options: {}, Config: [] },
    ...spec,
  },
  overlay: { vni: 4096 + third, subnet: `10.0.${third}.0/24`, gateway: `10.0.${third}.1` },
});

export const aCluster = (): Cluster => ({
  id: 'cluster1'.padEnd(25, '0'),
  meta,
  spec: clusterDefaults,
  rootCa: { certPem: 'PEM', keyPem: 'SECRET-KEY', tokens: { worker: 'W', manager: 'M' } },
  busIssuerSeed: 'SECRET-SEED',
  defaultAddrPool: ['10.0.0.0/8'],
  subnetSize: 24,
  dataPathPort: 4789,
  featureLevel: newestLevel,
});

export const tlsInfo = (certPem: string) => ({
  TrustRoot: certPem,
  CertIssuerSubject: 'c3ViamVjdA==',
  CertIssuerPublicKey: 'a2V5',
});

export const notManager =
  'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.';

const aRow: TreeRow = {
  address: 'agent/tasks',
  supervisor: 'agent',
  state: 'active',
  forMs: 1_500,
  restarts: 1,
  lastError: 'no such thing',
  mailbox: 2,
};

/** A swarm in memory, without a manager behind it: it records commands and answers them with `answer`. */
export class FakeSwarm implements LocalSwarm {
  readonly locate = async () => [];
  readonly inventories = async () => new Map();
  readonly stackNode = () => ({
    creators: async () => new Map(),
    inspect: async () => [],
    builds: async () => ({ names: [] }),
  });
  readonly volumeDevices = async () => [];
  readonly trafficMode = async () => undefined;
  readonly probeTunnel = async () => undefined;
  readonly disks = async () => new Map<string, never>();
  readonly snapshots = async () => [];
  readonly store: Store;
  readonly commands: { readonly name: string; readonly body: unknown }[] = [];
  readonly inits: InitRequest[] = [];
  answer: (name: string, body: unknown) => unknown = () => ({ warnings: null });
  logs: (
    task: Task,
    options: LogOptions,
    scope: AbortSignal,
  ) => AsyncIterable<LogChunk | NodeAway> = async function* () {};
  state: LocalState['state'] = 'active';
  readonly #watchers = new Set<(changes: readonly Applied[]) => void>();

  constructor(
    objects: { service?: Service[]; task?: Task[]; node?: Node[]; network?: Network[] } = {},
  ) {
    const { service = [aService()], task = [aTask()], node = [aNode()], network = [] } = objects;
    this.store = Store.load(7, { cluster: [aCluster()], node, service, task, network });
  }

  apply(...changes: Change[]): void {
    const applied = this.store.apply({ index: this.store.index + 1, at: wall, changes });
    for (const watcher of this.#watchers) watcher(applied);
  }
  get watchers(): number {
    return this.#watchers.size;
  }

  local(): LocalState {
    const active = this.state === 'active';
    return {
      state: this.state,
      nodeId: active ? nodeId : '',
      nodeAddr: active ? '10.0.0.1' : '',
      manager: active,
      error: '',
      remoteManagers: active ? [{ nodeId, addr: '10.0.0.1:2377' }] : [],
    };
  }
  init(request: InitRequest): Promise<string> {
    this.inits.push(request);
    return Promise.resolve(nodeId);
  }
  join(request: JoinRequest): Promise<void> {
    this.commands.push({ name: 'join', body: request });
    return Promise.resolve();
  }
  leave(force: boolean): Promise<void> {
    this.commands.push({ name: 'leave', body: { force } });
    return Promise.resolve();
  }
  unlock(unlockKey: string): Promise<void> {
    this.commands.push({ name: 'unlock', body: { unlockKey } });
    return Promise.reject(daemonFault('AlreadyExists', 'swarm is not locked'));
  }
  backup(): Promise<Uint8Array> {
    return Promise.resolve(Buffer.from('a backup'));
  }
  async command(name: string, body: unknown): Promise<unknown> {
    await this.read();
    // who gives a command is the same in all of these tests
    const { by: _, ...asked } = Object(body) as { readonly by?: string };
    this.commands.push({ name, body: typeof body === 'object' ? asked : body });
    return this.answer(name, body);
  }
  lastState(): Promise<View> {
    return Promise.resolve(this.store);
  }
  read(): Promise<View> {
    if (this.state !== 'active') return Promise.reject(daemonFault('Unavailable', notManager));
    return Promise.resolve(this.store);
  }
  async attach(ask: AttachRequest): Promise<ContainerPlace> {
    await this.command('attach', ask);
    const endpoint = { address: '10.0.9.7', mac: '02:42:0a:00:09:07', isGateway: true };
    return {
      id: 'a1',
      endpoints: { open: endpoint },
      engineDns: { servers: ['10.0.9.1'], options: [] },
    };
  }
  leaderClockOffsetMs(): number {
    return 0;
  }
  leaderId(): string {
    return nodeId;
  }
  logStatus(): Promise<LogStatus> {
    const survey = { replicas: 1, servers: [], leader: nodeId };
    return Promise.resolve({ generation: 2, form: 'several', index: 7, featureLevel: 1, survey });
  }
  follow(): Promise<void> {
    return this.command('follow', {}).then(() => undefined);
  }
  leadLogFrom(to: string): Promise<void> {
    return this.command('lead log', to).then(() => undefined);
  }
  tree(): NodeTree {
    return { nodeId: this.local().nodeId, rows: [aRow], left: 0 };
  }
  trees(ids: readonly string[]): Promise<readonly NodeTree[]> {
    return Promise.resolve(ids.map((id) => ({ nodeId: id, rows: [aRow], left: 3 })));
  }
  async images(ids: readonly string[]): Promise<readonly ImagesOfNode[]> {
    const images = [{ name: 'app:1', id: `sha256:${'a'.repeat(64)}`, bytes: 5, createdAt: 7_000 }];
    return ids.map((nodeId) => ({ nodeId, images, left: 3 }));
  }
  pruneImages(ids: readonly string[]): Promise<readonly ImagesOfNode[]> {
    return this.images(ids);
  }
  async resolveLocalImages(image: string): Promise<ResolvedImages> {
    return {
      images: image === 'built:1' ? [{ platform: 'linux/amd64', key: 'a', id: 'sha256:a' }] : [],
      silent: [],
    };
  }
  async pushImage(image: string, ids: readonly string[]): Promise<readonly PushOfNode[]> {
    return ids.map((nodeId) => ({ nodeId, state: 'fetching', percent: 40, from: [image] }));
  }
  watch(listener: (changes: readonly Applied[]) => void): () => void {
    this.#watchers.add(listener);
    return () => this.#watchers.delete(listener);
  }
  readonly loads = new Set<(nodeId: string, load: NodeLoad) => void>();
  watchLoad(listener: (nodeId: string, load: NodeLoad) => void): () => void {
    this.loads.add(listener);
    return () => this.loads.delete(listener);
  }
  /** What the nodes respond, by their IDs. */
  readonly usages = new Map<string, ReadonlyMap<string, Used>>();
  async usageOn(nodeId: string): Promise<ReadonlyMap<string, Used> | undefined> {
    return this.usages.get(nodeId);
  }
  async authorizeKeys(): Promise<KeysReport> {
    return { Error: 'it does not respond' };
  }
  keptTaskIds(): readonly string[] {
    return [];
  }
  realUse(): RealUse {
    return unknownUse;
  }
  async *taskLogs({ task, options, scope }: LogReading): AsyncIterable<LogItem> {
    for await (const item of this.logs(task, options, scope)) yield 'away' in item ? item : [item];
  }
  tunnel(id: string): Promise<ByteStream> {
    return Promise.reject(daemonFault('Unavailable', `node ${id} is not responding`));
  }
}

export interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
}

/** One request over the socket. `body` other than text is sent as JSON. */
export function ask(
  socketPath: string,
  method: string,
  path: string,
  body?: unknown,
  headers: Readonly<Record<string, string>> = {},
): Promise<Answer> {
  const data = body === undefined || typeof body === 'string' ? body : JSON.stringify(body);
  const all = {
    ...(data === undefined ? {} : { 'Content-Type': 'application/json' }),
    ...(data === undefined ? {} : { 'Content-Length': String(Buffer.byteLength(data)) }),
    ...headers,
  };
  return new Promise((resolve, reject) => {
    const req = request({ socketPath, method, path, headers: all, agent: false }, (res) => {
      const chunks: Buffer[] = [];
      res.on('data', (chunk: Buffer) => chunks.push(chunk));
      res.on('error', reject);
      res.on('end', () =>
        resolve({
          status: res.statusCode ?? 0,
          headers: res.headers,
          text: Buffer.concat(chunks).toString(),
        }),
      );
    });
    req.on('error', reject);
    req.end(data);
  });
}

/** Writes raw bytes, answers with all that comes back until the connection ends. */
export async function raw(socketPath: string, ...pieces: readonly string[]): Promise<string> {
  const socket = connect({ path: socketPath, allowHalfOpen: true });
  let text = '';
  socket.on('data', (chunk) => (text += chunk.toString()));
  socket.on('error', () => undefined);
  for (const piece of pieces) socket.write(piece);
  await once(socket, 'end');
  socket.destroy();
  return text;
}

export interface Front {
  readonly api: Api;
  readonly socket: string;
  readonly dir: string;
  readonly logged: { readonly event: string; readonly fields: object }[];
  stop(): Promise<void>;
}

/** Unlike the group `docker`, it needs no root. */
export const ownGroup = execFileSync('id', ['-gn'], { encoding: 'utf8' }).trim();

/** Starts the API on a separate socket, in front of the engine at `engineSocket`, if given. */
export async function startFront(
  swarm: LocalSwarm,
  engineSocket?: string,
  wallNow: () => number = () => wall,
): Promise<Front> {
  const dir = await mkdtemp(join(tmpdir(), 'natswarm-api-'));
  const socket = join(dir, 'front.sock');
  const logged: { event: string; fields: object }[] = [];
  const api = createApi({
    signClient: () => Promise.resolve('PEM'),
    swarm,
    engineSocket: engineSocket ?? join(dir, 'engine.sock'),
    runDir: dir,
    log: (event, fields) => logged.push({ event, fields }),
    wallNow,
    tlsInfo,
  });
  await api.listen(`unix://${socket}`, { group: ownGroup });
  return {
    api,
    socket,
    dir,
    logged,
    async stop() {
      await api.close(0);
      await rm(dir, { recursive: true, force: true });
    },
  };
}
