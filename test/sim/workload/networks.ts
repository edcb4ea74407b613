import type { Network } from '../../../domain/model/objects.ts';
import type { View } from '../../../domain/store/view.ts';
import { opLabel } from '../check/acknowledged.ts';
import type { SimOptions } from '../options.ts';
import type { Random } from '../../../simulation/random.ts';

const isOwn = ({ spec }: Network): boolean => !spec.Ingress;

/** Where a service is and what it publishes; nothing where a run has no networks. */
export function drawConnections(random: Random, options: SimOptions, view: View): object {
  if (options.networksMax === 0) return {};
  const Networks = [...view.list('network')]
    .filter((network) => isOwn(network) && random.chance(0.4))
    .map(({ id, spec }) => ({ Target: random.pick([id, spec.Name]) }));
  const Ports = [{ TargetPort: 80 }, { TargetPort: 81, PublishedPort: random.int(8_080, 8_082) }];
  const EndpointSpec = random.weighted({ none: 3, ports: 3, dnsrr: 1 });
  return {
    Networks,
    ...(EndpointSpec === 'dnsrr' && { EndpointSpec: { Mode: 'dnsrr' } }),
    ...(EndpointSpec === 'ports' && {
      EndpointSpec: { Ports: Ports.filter(() => random.chance(0.6)) },
    }),
  };
}

/** The body of a new network. Some have room for a few tasks only, and one may follow the ingress network. */
export function drawNetwork(random: Random, { networksMax }: SimOptions, op: number): object {
  const number = random.int(1, networksMax);
  const Ingress = random.chance(0.2);
  const subnets = number % 2 === 0 ? ['10.77', '10.78'] : ['10.77'];
  const own = subnets.map((start) => ({ Subnet: `${start}.${number}.0/29` }));
  const Config = !Ingress && random.chance(0.6) ? own : [];
  return {
    spec: {
      Name: `n${number}`,
      Driver: 'overlay',
      Ingress,
      EnableIPv6: number === 3 && !Ingress,
      IPAM: { Config },
      Labels: { [opLabel]: String(op) },
    },
  };
}

/** One that may go: now and then the ingress network, too. */
export function pickNetwork(random: Random, view: View): Network | undefined {
  const networks = [...view.list('network')].filter(
    (network) => isOwn(network) || random.chance(0.2),
  );
  return networks.length === 0 ? undefined : random.pick(networks);
}
