import { expect, test } from '@jest/globals';
import type { StandInNetwork } from '../../../../actors/agent/ports/networks.ts';
import { portsToResize } from '../../../../netplane/links/mtu.ts';
import { macOf } from '../../../../netplane/links/names.ts';
import {
  type LocalOverlay,
  type ObservedNetworks,
  planOverlay,
} from '../../../../netplane/links/overlay.ts';
import type { NetworkDevice, Opening } from '../../../../netplane/ports.ts';
import { Random } from '../../../../simulation/random.ts';

const wanted: LocalOverlay = {
  id: 'net1',
  name: 'back',
  subnet: '10.0.1.0/24',
  gateway: '10.0.1.1',
  bridge: 'ns-net1',
  mac: macOf('10.0.1.1'),
  vxlan: 'nsxnet1',
  vni: 4_097,
  port: 4_789,
  local: undefined,
  mtu: 1_450,
  isInternal: false,
  isAttachable: false,
  isIngress: true,
  isRouted: false,
};

/** A machine on which steps do what they say. */
class FakeMachine {
  readonly links = new Map<string, NetworkDevice>();
  readonly open = new Set<Opening>();
  readonly routes = new Map<string, string>();
  network: StandInNetwork | undefined;
  steps = 0;

  get found(): ObservedNetworks {
    const networks = this.network === undefined ? [] : [this.network];
    return {
      links: this.links,
      networks,
      firewall: { open: this.open, published: [] },
      routing: { rules: [], routes: this.routes },
    };
  }

  /** Answers how many steps there were. */
  repair(): number {
    const plan = planOverlay(wanted, this.found);
    for (const step of plan)
      if (step.do === 'create') this.#create(step.network);
      else if (step.do === 'remove') {
        this.network = undefined;
        this.links.delete(wanted.bridge);
      } else if (step.do === 'ip' || step.do === 'ports')
        for (const line of step.lines) this.#ip(line);
      else if (step.do === 'open') this.open.add(step.opening);
      else if (step.do === 'loosen') this.change(step.bridge, { isLoose: true });
    return plan.length;
  }

  #create(network: StandInNetwork): void {
    this.network = network;
    // as an engine that knows no bridges without an address
    const addresses = [`${network.gateway}/24`];
    this.#link({ name: network.bridge, mac: 'drawn', addresses });
    this.routes.clear();
    this.links.delete('veth1');
  }

  /** It has a port of its own at the bridge. */
  startContainer(): void {
    if (this.links.has(wanted.bridge))
      this.#link({ name: 'veth1', bridge: wanted.bridge, mtu: wanted.mtu });
  }

  change(name: string, fields: Partial<NetworkDevice>): void {
    const link = this.links.get(name);
    if (link !== undefined) this.links.set(name, { ...link, ...fields });
  }

  #link(link: Partial<NetworkDevice> & Pick<NetworkDevice, 'name'>): void {
    const index = ++this.steps;
    const common = {
      mac: '',
      mtu: 1_500,
      isHairpin: false,
      isFiltered: false,
      isLoose: false,
      addresses: [],
    };
    this.links.set(link.name, { ...common, index, ...link });
  }

  #ip(line: string): void {
    const word = (after: string): string => new RegExp(`${after} (\\S+)`).exec(line)?.[1] ?? '';
    const name = word(' dev') || word('add');
    if (line.startsWith('link del')) this.links.delete(name);
    else if (/^link set .* mtu \d+$/.test(line)) this.change(name, { mtu: Number(word('mtu')) });
    else if (line.startsWith('route replace')) this.routes.set(word('replace'), name);
    else if (line.startsWith('address add')) {
      const addresses = [...(this.links.get(name)?.addresses ?? []), word('add')];
      this.change(name, { addresses });
    } else if (line.startsWith('address del')) {
      const addresses = this.links.get(name)?.addresses.filter((one) => one !== word('del'));
      this.change(name, { addresses: addresses ?? [] });
    } else if (line.startsWith('link add'))
      this.#link({ name, vxlan: { vni: Number(word(' id')), port: Number(word('dstport')) } });
    else {
      const link = this.links.get(name);
      if (link === undefined) throw new Error(`${line}: there is no ${name}`);
      this.links.set(name, {
        ...link,
        ...(word('address') !== '' && { mac: word('address') }),
        ...(word('master') !== '' && { bridge: word('master') }),
        ...(line.includes('nf_call_iptables 1') && { isFiltered: true }),
        ...(line.includes('nf_call_ip6tables 1') && { isFilteredInIpv6: true }),
        ...(line.includes('hairpin on') && { isHairpin: true }),
      });
    }
  }
}

test('whatever somebody removes or changes is made good, and then there is nothing to do', () => {
  const random = new Random(1, 'devices');
  const machine = new FakeMachine();
  const harms: readonly (() => void)[] = [
    () => machine.startContainer(),
    () => void machine.links.delete(wanted.vxlan),
    () => {
      machine.network = undefined;
      machine.links.delete(wanted.bridge);
    },
    () => void machine.links.delete(wanted.bridge),
    () => machine.open.clear(),
    () => machine.routes.clear(),
    () => machine.change(wanted.bridge, { isLoose: false }),
    // the engine has started again
    () => machine.change(wanted.bridge, { addresses: ['10.0.1.1/32', '10.0.1.1/24'] }),
    () => {
      const bridge = machine.links.get(wanted.bridge);
      if (bridge !== undefined) machine.links.set(wanted.bridge, { ...bridge, mac: 'other' });
    },
    () => {
      const port = machine.links.get(wanted.vxlan);
      if (port !== undefined)
        machine.links.set(wanted.vxlan, { ...port, vxlan: { vni: 1, port: 1 } });
    },
  ];
  expect(machine.repair()).toBeGreaterThan(0);
  for (let round = 0; round < 300; round++) {
    for (const harm of harms) if (random.chance(0.4)) harm();
    machine.repair();
    machine.repair();
    expect(machine.repair()).toBe(0);
    expect(machine.links.get(wanted.bridge)).toMatchObject({
      mac: macOf(wanted.gateway),
      isLoose: true,
      addresses: ['10.0.1.1/32'],
    });
    expect(machine.routes.get(wanted.subnet)).toBe(wanted.bridge);
    expect(machine.links.get(wanted.vxlan)).toMatchObject({
      bridge: wanted.bridge,
      vxlan: { vni: wanted.vni, port: wanted.port },
    });
    expect(machine.open.size).toBe(2);
  }
});

test.each([1_350, 1_480])('the devices and containers of a network follow its MTU to %d', (mtu) => {
  const machine = new FakeMachine();
  while (machine.repair() > 0);
  machine.startContainer();
  machine.repair();
  const lines = [wanted.bridge, wanted.vxlan].map((name) => `link set dev ${name} mtu ${mtu}`);
  expect(planOverlay({ ...wanted, mtu }, machine.found)).toEqual([{ do: 'ip', lines }]);
  expect(portsToResize({ ...wanted, mtu }, machine.links)).toMatchObject([
    { name: 'veth1', subnet: wanted.subnet, mtu },
  ]);
  expect(portsToResize(wanted, machine.links)).toEqual([]);
});

test('without the engine only what needs no engine is done', () => {
  const machine = new FakeMachine();
  expect(planOverlay(wanted, { ...machine.found, networks: undefined })).toEqual([]);
  while (machine.repair() > 0);
  machine.links.delete(wanted.vxlan);
  const plan = planOverlay(wanted, { ...machine.found, networks: undefined });
  expect(plan.map((step) => step.do)).toEqual(['ip']);
});
