import type { FoundSwarm } from '../../../../workflows/migrate/found.ts';
import type { ApiNode, ApiService, Spec } from '../../../../domain/model/docker-api.ts';

export const node = (name: string, more: Partial<ApiNode> = {}): ApiNode => ({
  ID: `id-${name}`,
  Version: { Index: 1 },
  Spec: { Role: 'worker', Availability: 'active', Labels: {} },
  Description: { Hostname: name, Platform: { Architecture: 'x86_64', OS: 'linux' } },
  Status: { State: 'ready', Addr: '10.0.0.1' },
  ...more,
});

type Container = NonNullable<Spec['TaskTemplate']['ContainerSpec']>;
export const service = (
  Name: string,
  container: Container = {},
  spec: Partial<Spec> = {},
  template: Partial<Spec['TaskTemplate']> = {},
): ApiService => ({
  ID: `id-${Name}`,
  Version: { Index: 7 },
  Spec: {
    Name,
    Labels: {},
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: { ContainerSpec: { Image: 'web:1', ...container }, ...template },
    ...spec,
  },
});

/** A swarm of h1, h2 and h3 with what is given. */
export const swarm = (given: Partial<FoundSwarm> = {}): FoundSwarm => ({
  cluster: { ID: 'old', Version: { Index: 1 }, Spec: {} },
  nodes: [node('h1'), node('h2'), node('h3')],
  services: [],
  tasks: [],
  networks: [],
  secrets: [],
  configs: [],
  volumes: [],
  isNatswarm: false,
  ...given,
});
