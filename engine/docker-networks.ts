import type { NetworkInspectInfo } from 'dockerode';
import { EngineError } from '../actors/agent/ports/executor.ts';
import type { StandInNetwork, StandInNetworks } from '../actors/agent/ports/networks.ts';
import { localLabel, standInLabel } from '../domain/orchestration/network/stand-in.ts';
import { asBody, EngineClient } from './engine-client.ts';

const option = {
  bridge: 'com.docker.network.bridge.name',
  mtu: 'com.docker.network.driver.mtu',
  /** The engine leaves the bridge without an address. natswarm assigns one, without a route that would hide other machines. */
  isBare: 'com.docker.network.bridge.inhibit_ipv4',
  /** Without the mode `nat-unprotected`, the engine drops packets to machines that share an address with a container here. */
  gateway: 'com.docker.network.bridge.gateway_mode_ipv4',
  gatewayIpv6: 'com.docker.network.bridge.gateway_mode_ipv6',
  /** These let containers reach each other and the outside. They are set explicitly, because an engine's defaults may disable them. */
  icc: 'com.docker.network.bridge.enable_icc',
  masquerade: 'com.docker.network.bridge.enable_ip_masquerade',
} as const;

/** Returns the adapter that manages stand-ins: the local bridge networks that implement swarm networks on this node. */
export function dockerNetworks(socketPath: string, scope: AbortSignal): StandInNetworks {
  const client = new EngineClient(socketPath);
  scope.addEventListener('abort', () => client.close(), { once: true });
  const { docker } = client;
  const labelled = (label: string): Promise<readonly NetworkInspectInfo[]> =>
    docker.listNetworks({ filters: { label: [label] } });
  return {
    async list() {
      const found = await labelled(standInLabel);
      // Networks of other drivers than overlay, such as macvlan, also have `localLabel`. `local-networks.ts` manages those.
      return found.filter(({ Labels }) => Labels?.[localLabel] === undefined).map(networkOf);
    },

    async create(network) {
      try {
        await docker.createNetwork(asBody(bodyOf(network)));
      } catch (error) {
        const isTaken = error instanceof EngineError && /already exists/.test(error.message);
        if (!isTaken) throw error;
        // Another network of this engine has the name, so the stand-in is named after its ID instead.
        await docker.createNetwork(asBody(bodyOf({ ...network, name: network.id })));
      }
    },

    async remove(id, isForced) {
      for (const { Id } of await labelled(`${standInLabel}=${id}`)) {
        const network = docker.getNetwork(Id);
        const containers = Object.keys((await network.inspect()).Containers ?? {});
        if (containers.length > 0 && !isForced) return false;
        for (const Container of containers) await network.disconnect({ Container, Force: true });
        await network.remove();
      }
      return true;
    },
  };
}

function bodyOf(network: StandInNetwork): object {
  const { id, name, subnet, gateway, ipv6, bridge, mtu, isInternal, isAttachable } = network;
  return {
    Name: name,
    Driver: 'bridge',
    Internal: isInternal,
    Attachable: isAttachable,
    Labels: { [standInLabel]: id },
    Options: {
      [option.bridge]: bridge,
      [option.mtu]: String(mtu),
      [option.isBare]: 'true',
      [option.gateway]: 'nat-unprotected',
      ...(ipv6 && { [option.gatewayIpv6]: 'nat-unprotected' }),
      [option.icc]: 'true',
      [option.masquerade]: 'true',
    },
    ...(ipv6 && { EnableIPv6: true }),
    IPAM: {
      Driver: 'default',
      Config: [
        { Subnet: subnet, Gateway: gateway },
        ...(ipv6 ? [{ Subnet: ipv6.subnet, Gateway: ipv6.gateway }] : []),
      ],
    },
  };
}

function networkOf({
  Name,
  Internal,
  Attachable,
  Labels,
  Options,
  IPAM,
}: NetworkInspectInfo): StandInNetwork {
  const isIpv6 = ({ Subnet = '' }): boolean => Subnet.includes(':');
  const { Subnet = '', Gateway = '' } = IPAM?.Config?.find((one) => !isIpv6(one)) ?? {};
  const ipv6Config = IPAM?.Config?.find(isIpv6);
  return {
    id: Labels?.[standInLabel] ?? '',
    name: Name,
    subnet: Subnet,
    gateway: Gateway,
    ...(ipv6Config && {
      ipv6: { subnet: ipv6Config.Subnet ?? '', gateway: ipv6Config.Gateway ?? '' },
    }),
    bridge: Options?.[option.bridge] ?? '',
    mtu: Number(Options?.[option.mtu]),
    isInternal: Internal,
    isAttachable: Attachable,
  };
}
