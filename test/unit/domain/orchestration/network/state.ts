// A state with networks, made by hand: what the allocator would give.

import type { Network, Node, Service, Task } from '../../../../../domain/model/objects.ts';
import type { NetworkRow } from '../../../../../domain/model/network-rows.ts';
import { clusterDefaults } from '../../../../../domain/spec/cluster.ts';
import type { Change, Draft } from '../../../../../domain/store/changes.ts';

export const aCluster: Draft<'cluster'> = {
  id: 'cluster',
  spec: clusterDefaults,
  rootCa: { certPem: '', keyPem: '', tokens: { worker: '', manager: '' } },
  busIssuerSeed: '',
  defaultAddrPool: ['10.0.0.0/8'],
  subnetSize: 24,
  dataPathPort: 4789,
};

/** `number` tells apart its subnet and VNI. */
export const aNetwork = (
  id: string,
  number: number,
  spec: Partial<Network['spec']> = {},
): Draft<'network'> => ({
  id,
  spec: {
    Name: id,
    Labels: {},
    Driver: 'overlay',
    Options: {},
    Internal: false,
    Attachable: false,
    Ingress: false,
    IPAM: { Driver: 'default', Options: {}, Config: [] },
    ...spec,
  },
  overlay: {
    vni: 4_096 + number,
    subnet: `10.${number}.0.0/16`,
    gateway: `10.${number}.0.1`,
  },
});

/** As nodes are told of such a network. */
export const aNetworkRow = (more: Partial<NetworkRow> = {}): NetworkRow => ({
  kind: 'network',
  id: 'net',
  name: 'net',
  overlay: { vni: 4_097, subnet: '10.0.1.0/24', gateway: '10.0.1.1' },
  isInternal: false,
  isAttachable: false,
  isIngress: false,
  isEncrypted: false,
  dataPort: 4_789,
  ...more,
});

export const aNode = (id: string, more: Partial<Node> = {}): Draft<'node'> => ({
  id,
  spec: { Labels: {}, Role: 'worker', Availability: 'active' },
  role: 'worker',
  status: { state: 'ready', message: '', addr: `192.168.0.${id.slice(1)}` },
  ...more,
});

export const aService = (
  id: string,
  networks: readonly string[],
  more: Partial<Service> = {},
): Draft<'service'> => ({
  id,
  spec: {
    Name: id,
    Labels: {},
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: {
      ContainerSpec: { Image: 'i' },
      ForceUpdate: 0,
      Networks: networks.map((Target) => ({ Target })),
    },
  },
  specVersion: 1,
  endpoint: {
    virtualIps: networks.map((networkId) => ({ networkId, address: '10.9.9.9' })),
    ports: [],
  },
  ...more,
});

export const aTask = (
  id: string,
  nodeId: string,
  networks: readonly string[],
  more: Partial<Task> = {},
): Draft<'task'> => ({
  id,
  serviceId: 's1',
  slot: 1,
  nodeId,
  spec: { ContainerSpec: { Image: 'i' }, ForceUpdate: 0 },
  specVersion: 1,
  serviceName: 'web',
  serviceLabels: {},
  status: { state: 'assigned', at: 0, message: '' },
  desired: 'running',
  addresses: networks.map((networkId, i) => ({ networkId, address: `10.${i}.7.7` })),
  ...more,
});

export const put = {
  cluster: (): Change => ({ op: 'put', kind: 'cluster', object: aCluster }),
  network: (...args: Parameters<typeof aNetwork>): Change => ({
    op: 'put',
    kind: 'network',
    object: aNetwork(...args),
  }),
  node: (...args: Parameters<typeof aNode>): Change => ({
    op: 'put',
    kind: 'node',
    object: aNode(...args),
  }),
  service: (...args: Parameters<typeof aService>): Change => ({
    op: 'put',
    kind: 'service',
    object: aService(...args),
  }),
  task: (...args: Parameters<typeof aTask>): Change => ({
    op: 'put',
    kind: 'task',
    object: aTask(...args),
  }),
};

type TaskFields = Extract<Change, { op: 'patch'; kind: 'task' }>['fields'];
export const patchTask = (id: string, fields: TaskFields): Change => ({
  op: 'patch',
  kind: 'task',
  id,
  fields,
});
export const status = (state: Task['status']['state']): Task['status'] => ({
  state,
  at: 0,
  message: '',
});
