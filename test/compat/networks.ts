// Networks of the swarm, and what of services is about networks: names, virtual IPs, published ports.

import { create, docker, get, type Row } from './row.ts';

const make = (fields: object, differs?: { readonly differs: string; natswarm: RegExp }): Row => ({
  api: ['POST', '/v1.51/networks/create', { Name: 'bad', Driver: 'overlay', ...fields }],
  ...differs,
});
const subnets = (...Config: readonly object[]) => ({ IPAM: { Config } });
const inspect = (name: string, what: string): Row =>
  docker(`network inspect --format '${what}' ${name}`);

/** Where no swarm is, overlays are refused by the engine. */
export const networksOutside: readonly Row[] = [
  docker('network create --driver overlay back'),
  docker('network create --driver macvlan --scope swarm back'),
  docker('network create --driver overlay --attachable back'),
  get('networks/host?scope=swarm'),
  docker('network ls --filter scope=swarm'),
];

const made: readonly Row[] = [
  docker("network ls --filter scope=swarm --format '{{.Name}} {{.Driver}}'"),
  docker('network create --driver overlay back', { keep: 'back' }),
  get('networks/back?scope=swarm', { until: /Subnet/ }),
  get('networks/{back}'),
  docker(
    'network create --driver overlay --attachable --internal --label a=b --opt encrypted --opt com.docker.network.driver.mtu=1400'.concat(
      ' --subnet 10.55.0.0/24 --ip-range 10.55.0.128/25 --gateway 10.55.0.254 --aux-address x=10.55.0.200 full',
    ),
  ),
  inspect(
    'full',
    '{{json .IPAM}} {{.Internal}} {{.Attachable}} {{.Ingress}} {{json .Labels}} {{index .Options "com.docker.network.driver.mtu"}}',
  ),
  docker(
    'network create --driver overlay --attachable --subnet 10.57.0.0/29 --subnet 10.58.0.0/24 --gateway 10.58.0.9 wide',
  ),
  // the CLI sends the subnets in a random order, which Swarm keeps
  inspect('wide', '{{len .IPAM.Config}} {{.EnableIPv6}}'),
  docker('run --rm --network wide --ip 10.58.0.77 natswarm-sleep:1 hostname -i'),
  docker('network rm wide'),
  ...['10.57.0.0/24 --subnet 10.57.0.0/16', '10.57.0.0/24 --gateway 10.58.0.1'].map((subnets) =>
    docker(`network create --driver overlay --subnet ${subnets} --subnet 10.59.0.0/24 wide`),
  ),
  docker('network create --scope swarm --driver macvlan --internal --label a=c lan'),
  inspect('lan', '{{.Scope}} {{.Driver}} {{.Internal}} {{json .Labels}} {{json .ConfigFrom}}'),
  docker('network create --scope swarm --driver bridge --config-from card near'),
  docker('network create --scope swarm --driver bridge --config-from bridge near'),
  docker('network rm lan'),
  docker("network ls --filter driver=overlay --format '{{.Name}} {{.Driver}} {{.Scope}}'"),
  docker("network ls --filter name=back --format '{{.Name}}'"),
  docker("network ls --filter name=^ba --format '{{.Name}}'", {
    differs:
      'by a part of its name Swarm finds a network of the cluster only where tasks here use it',
    natswarm: /^exit 0\nback\n/,
  }),
  docker("network ls --filter label=a=b --format '{{.Name}}'"),
  docker("network ls --filter id={back} --format '{{.Name}}'"),
  docker("network ls --filter type=builtin --format '{{.Name}}'"),
  docker("network ls --filter type=strange --format '{{.Name}}'"),
  docker("network ls --filter dangling=perhaps --format '{{.Name}}'"),
  docker('network ls --filter nonsense=1'),
  docker('network inspect back nobody'),
  docker('inspect --type network --format {{.Name}} back'),
  get('networks/back?verbose=perhaps'),
  get('networks/back?scope=local'),
  get('networks/nobody'),
];

const never = {
  differs: 'Swarm takes it, and the network never gets a subnet',
  natswarm: /^400 .*invalid subnet/,
};
const six = (config: object): Row => make({ Name: 'six', EnableIPv6: true, ...subnets(config) });
const badNetworks: readonly Row[] = [
  docker('network create --driver overlay back'),
  docker('network create back'),
  docker('network create --driver overlay bridge'),
  docker('network create --driver overlay none'),
  docker('network create own'),
  docker('network create --driver overlay own'),
  docker('network rm own'),
  docker('network create --driver overlay --ingress other'),
  docker('network create --driver overlay --ingress --attachable other'),
  docker('network create --driver overlay --scope local other'),
  docker('network create --driver overlay --ipv4=false other'),
  docker('network create --driver overlay --subnet 10.56.0.0/24 --gateway 10.57.0.1 other'),
  { api: ['POST', '/v1.51/networks/create', '{'] },
  { api: ['POST', '/v1.51/networks/create', { Name: 'bad', Driver: 5 }] },
  {
    api: ['POST', '/v1.51/networks/create', { Name: 'bad', Driver: 'overlay' }],
    headers: { 'content-type': 'text/plain' },
  },
  make({ Name: '' }),
  make({ Name: 'a b' }),
  make({ Name: '-bad-' }),
  make({ Name: 'x'.repeat(64) }),
  make({ Labels: 5 }),
  make({ Labels: { 'com.docker.swarm.predefined': 'true' } }),
  make({ Driver: 'strange', Scope: 'swarm' }),
  make({ ConfigOnly: true, Scope: 'swarm' }),
  make({ IPAM: { Driver: 'strange' } }),
  make(subnets({ Subnet: 'nonsense' })),
  make(subnets({ Gateway: '10.56.0.1' })),
  make(subnets({ Subnet: '10.56.0.5/24' })),
  make(subnets({ Subnet: '10.56.0.0/24', Gateway: '10.57.0.1' })),
  make(subnets({ Subnet: '10.56.0.0/24', IPRange: '10.57.0.0/25' })),
  make(subnets({ Subnet: '10.55.0.0/16' }), {
    differs: 'Swarm takes it, and the network never gets a subnet',
    natswarm: /^4\d\d .*10\.55\.0\.0/,
  }),
  make({ Name: 'six', EnableIPv6: true }),
  inspect('six', '{{.EnableIPv4}} {{.EnableIPv6}}'),
  docker('network rm six'),
  six({ Subnet: 'fd00:56::1/64' }),
  six({ Subnet: 'fd00:56::/64', Gateway: 'fd00:57::1' }),
  make({ EnableIPv6: true, ...subnets({ Subnet: 'fd00:56::/127' }) }, never),
  docker('network rm bad', { ...never, natswarm: /network bad not found/ }),
];

const endpoint = (name: string): Row =>
  docker(`service inspect --format '{{json .Endpoint}}' ${name}`);
const idle = (name: string, flags: string): Row =>
  docker(`service create --detach --quiet --replicas 0 --name ${name} ${flags} natswarm-sleep:1`);

const services: readonly Row[] = [
  idle('by-name', '--network back'),
  docker("service inspect --format '{{json .Endpoint}}' by-name", { until: /Addr/ }),
  docker("service inspect --format '{{json .Spec.TaskTemplate.Networks}}' by-name"),
  docker('service inspect --pretty by-name'),
  idle('by-id', '--network {back}'),
  idle('with-alias', '--network name=back,alias=front,driver-opt=a=b'),
  docker("service inspect --format '{{json .Spec.TaskTemplate.Networks}}' with-alias"),
  idle('round', '--network back --endpoint-mode dnsrr'),
  endpoint('round'),
  docker("network inspect --verbose --format '{{len .Services}}' back", {
    differs: 'Engine 28 gives a service without a virtual IP one that CLI 29 cannot parse',
    natswarm: /^exit 0\n4\n/,
  }),
  docker('service update --detach --endpoint-mode vip round'),
  docker('service update --detach --network-add full round'),
  docker("service inspect --format '{{len .Spec.TaskTemplate.Networks}}' round"),
  docker('service update --detach --network-rm full round'),
  docker("service inspect --format '{{len .Spec.TaskTemplate.Networks}}' round"),
  docker('service create --detach --name bad --network ingress natswarm-sleep:1'),
  docker('service create --detach --name bad --network nobody natswarm-sleep:1'),
  create({ Name: 'bad' }, {}, { Networks: [{ Target: 'ingress' }] }),
  docker('network rm back'),
  docker('network rm nobody back'),
  docker('network rm bridge'),
  docker('service rm by-name by-id with-alias round'),
];

const ports: readonly Row[] = [
  idle('web', '--publish 8088:80'),
  docker("service inspect --format '{{json .Endpoint.Ports}}' web", { until: /8088/ }),
  docker("service ls --filter name=web --format '{{.Name}} {{.Ports}}'"),
  idle('open', '--publish 80'),
  docker("service inspect --format '{{json .Endpoint.Ports}}' open", { until: /PublishedPort/ }),
  idle('many', '--publish 8090-8092:80-82 --publish published=53,target=53,protocol=udp'),
  docker("service ls --filter name=many --format '{{.Ports}}'", { until: /8092/ }),
  idle('taken', '--publish 8088:81'),
  idle('taken', '--publish mode=host,published=8088,target=81'),
  idle('twice', '--publish 8100:81 --publish 8100:82'),
  idle('other-protocol', '--publish 8088:81/udp'),
  idle('round', '--endpoint-mode dnsrr --publish 8100:81'),
  idle('round', '--endpoint-mode strange'),
  docker('service update --detach --publish-add 8089:81 web'),
  docker('service update --detach --publish-rm 80 web'),
  docker("service inspect --format '{{json .Spec.EndpointSpec}}' web"),
  docker('service update --detach --publish-add 8090:81 web'),
  docker('network rm --force ingress'),
  docker('service rm web open many other-protocol'),
];

const containers: readonly Row[] = [
  docker('run --rm --network back natswarm-sleep:1 true'),
  docker('run --detach --name plain natswarm-sleep:1'),
  docker('network connect back plain'),
  docker('network connect ingress plain'),
  docker('network connect back nobody', {
    differs: 'that nobody may join the network is told first',
    natswarm: /not manually attachable/,
  }),
  ...['network connect nobody plain', 'run --rm --network nobody natswarm-sleep:1 true'].map(
    (line) =>
      docker(line, {
        differs: 'what no manager knows either is left to the engine',
        natswarm: /Error response from daemon: .*network nobody not found/,
      }),
  ),
  docker('network disconnect nobody plain'),
  docker('run --rm --network full natswarm-sleep:1 true'),
  docker('rm --force plain'),
];

const ends: readonly Row[] = [
  docker("info --format '{{.SystemTime}}'", { keep: 'since' }),
  docker('network create --driver overlay --label k=v unused'),
  docker('network create --label k=v unused-here'),
  docker('network create --driver overlay kept'),
  docker('network prune --force --filter label=k'),
  docker('network prune --force --filter nonsense=1'),
  docker('network prune --force --filter until=soon'),
  docker('network rm kept'),
  docker("info --format '{{.SystemTime}}'", { keep: 'until' }),
  docker(
    'events --since {since} --until {until} --filter scope=swarm --filter type=network --filter event=create --filter event=remove',
  ),
  docker('network rm back full'),
  docker('network rm back'),
];

export const networks: readonly Row[] = [
  ...made,
  ...badNetworks,
  ...services,
  ...ports,
  ...containers,
  ...ends,
];
