import type { NetworkPlugin } from '../../../../../domain/interface/commands/command.ts';
import type { Network } from '../../../../../domain/model/objects.ts';
import { clusterDraft } from '../../interface/commands/helpers.ts';
import { World } from '../planners/world.ts';

/** A cluster whose users give commands. */
export class NetworkWorld extends World {
  constructor(nodes = 1) {
    super(nodes);
    this.apply([{ op: 'put', kind: 'cluster', object: clusterDraft }]);
    this.network('ingress', { Ingress: true });
  }

  /** Answers the command's result, or throws its fault. */
  command(
    name: string,
    body: object,
    random: () => number = () => 0,
    networkPlugin?: NetworkPlugin,
  ): { readonly id: string } {
    return this.send(name, body, { random, networkPlugin });
  }

  /** Answers its ID. */
  network(Name: string, more: object = {}): string {
    return this.command('network.create', { spec: { Name, ...more } }).id;
  }

  ingress(): Network | undefined {
    return [...this.store.where('network', 'ingress', 'ingress')][0];
  }

  /** A service on networks and with ports; answers its ID. */
  serve(Name: string, more: ServiceOptions = {}): string {
    return this.command('service.create', { spec: specOf(Name, more) }).id;
  }

  change(id: string, more: ServiceOptions): void {
    const { spec, meta } = this.service(id);
    const body = { id, version: meta.version, spec: specOf(spec.Name, more) };
    this.command('service.update', body);
  }

  /** Addresses of the tasks that are wanted, by network. */
  addresses(serviceId: string): readonly (readonly string[])[] {
    return this.tasks(serviceId)
      .filter(({ desired }) => desired === 'running')
      .map(({ addresses = [] }) => addresses.map(({ address }) => address));
  }
}

interface ServiceOptions {
  readonly on?: readonly string[];
  readonly ports?: readonly object[];
  readonly mode?: string;
  readonly replicas?: number;
  readonly labels?: Readonly<Record<string, string>>;
}
const specOf = (
  Name: string,
  { on = [], ports, mode, replicas = 1, labels = {} }: ServiceOptions,
): object => ({
  Name,
  Labels: labels,
  TaskTemplate: {
    ContainerSpec: { Image: 'app:1' },
    Networks: on.map((Target) => ({ Target })),
  },
  Mode: { Replicated: { Replicas: replicas } },
  EndpointSpec: { Mode: mode, Ports: ports },
});
