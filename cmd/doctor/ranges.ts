import type { Finding } from '../../domain/model/finding.ts';
import { subnetsOf } from '../../domain/model/network.ts';
import { ipv4Block, overlap } from '../../domain/common/ipv4.ts';
import type { NetworkRow } from '../../domain/model/network-rows.ts';
import type { MachineRoute } from '../../netplane/ports.ts';

/** Warns about networks whose subnet overlaps a route of this machine, because their containers cannot reach that route's network. */
export const rangeFindings = (
  networks: readonly Pick<NetworkRow, 'name' | 'overlay'>[],
  routes: readonly MachineRoute[],
): readonly Finding[] =>
  networks.flatMap(({ name, overlay }) =>
    subnetsOf(overlay).flatMap(({ subnet }) => findingOf(name, subnet, routes)),
  );

function findingOf(
  name: string,
  subnet: string,
  routes: readonly MachineRoute[],
): readonly Finding[] {
  const own = ipv4Block(subnet);
  const route = routes.find(({ to, device }) => {
    const range = ipv4Block(to.includes('/') ? to : `${to}/32`);
    return own && range && !device.startsWith('ns') && overlap(own, range);
  });
  if (route === undefined) return [];
  const check = { id: 'subnet-overlap', of: `addresses of ${name}` };
  const said = `${subnet} overlaps a route on ${route.device} (${route.to}): containers on ${name} cannot reach that network`;
  const todo = 'if they need to, give the network another --subnet; everything else is reachable';
  return [{ ...check, verdict: 'warning', said, todo }];
}
