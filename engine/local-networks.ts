import type Docker from 'dockerode';
import type { NetworkInspectInfo } from 'dockerode';
import { EngineError } from '../actors/agent/ports/executor.ts';
import type { LocalNetwork, LocalNetworks } from '../actors/agent/ports/networks.ts';
import type { Labels } from '../domain/model/spec.ts';
import { localLabel, standInLabel } from '../domain/orchestration/network/stand-in.ts';
import { driverErrorText } from '../domain/monitoring/redaction/errors.ts';
import { Queue } from '../lib/async.ts';
import { engineError, hasStatus } from './docker-errors.ts';
import { asBody } from './engine-client.ts';

/**
 * The name of a temporary network. It is fixed, so that a leftover from a crash, which would block its subnet and parent interface, is
 * found.
 */
const probeName = 'natswarm-config-probe';

interface WithOptions {
  readonly Options?: Labels | undefined;
  readonly [field: string]: unknown;
}
type NetworkBody = WithOptions & { readonly IPAM?: WithOptions };

/** Creates and removes this node's instances of swarm networks whose driver is not overlay, such as macvlan. */
export class DockerLocalNetworks implements LocalNetworks {
  readonly #docker: Docker;
  /** Serializes the operations, so that the list of networks does not change during one. */
  readonly #queue = new Queue();

  constructor(docker: Docker) {
    this.#docker = docker;
  }

  make(networks: readonly LocalNetwork[]): Promise<readonly string[]> {
    return this.#queue.run(async () => {
      const found = await this.#list();
      const names: string[] = [];
      for (const network of networks)
        names.push(
          found.find((one) => idOf(one) === network.id)?.Name ?? (await this.#make(network)),
        );
      return names;
    });
  }

  async named(ids: readonly string[]): Promise<readonly string[]> {
    const found = await this.#list();
    return found.filter((network) => ids.includes(idOf(network))).map(({ Name }) => Name);
  }

  removeUnused(isUsed: (id: string) => boolean): Promise<boolean> {
    return this.#queue.run(async () => {
      let areAllRemoved = await this.#remove(probeName);
      for (const network of await this.#list())
        if (!isUsed(idOf(network)))
          areAllRemoved = (await this.#remove(network.Id)) && areAllRemoved;
      return areAllRemoved;
    });
  }

  #list(): Promise<readonly NetworkInspectInfo[]> {
    return this.#docker.listNetworks({ filters: { label: [localLabel] } });
  }

  async #make({ id, spec }: LocalNetwork): Promise<string> {
    const { Name, Driver, Internal, Attachable, ConfigFrom } = spec;
    await this.#remove(probeName);
    // the engine's own way (`ConfigFrom`) allows no labels, by which this network is found again
    const { Labels, ...settings } =
      ConfigFrom === undefined
        ? { ...spec, EnableIPv6: spec.EnableIPv6 === true }
        : await this.#configuration(ConfigFrom);
    // A configuration network (`--config-from`) that shows no subnets may still have some: see `#probeSubnets`.
    const isUnreported = ConfigFrom !== undefined && (settings.IPAM?.Config ?? []).length === 0;
    const Config = isUnreported ? await this.#probeSubnets(spec) : settings.IPAM?.Config;
    await this.#create(Name, {
      Name,
      Driver,
      Internal: Internal || settings.Internal,
      Attachable,
      EnableIPv6: settings.EnableIPv6,
      IPAM: { ...settings.IPAM, Config, Driver: settings.IPAM?.Driver || 'default' },
      Options: settings.Options,
      Labels: { ...Labels, [standInLabel]: id, [localLabel]: '' },
    });
    return Name;
  }

  /**
   * Finds the subnets of a configuration network by creating a temporary network from it. Engine 29 reports only allocated subnets: none
   * for a configuration network, but all for a network created from one.
   */
  async #probeSubnets({
    Name,
    Driver,
    Internal,
    ConfigFrom,
  }: LocalNetwork['spec']): Promise<readonly object[]> {
    await this.#create(Name, {
      Name: probeName,
      Driver,
      Internal,
      ConfigFrom: { Network: ConfigFrom },
    });
    try {
      const { IPAM } = await this.#docker.getNetwork(probeName).inspect();
      // the null IPAM driver reports 0.0.0.0/0, but rejects a request for it
      return (IPAM?.Config ?? []).filter(({ Subnet = '' }) => !Subnet.endsWith('/0'));
    } finally {
      await this.#remove(probeName);
    }
  }

  /**
   * Creates a network. Errors name the network, with the values of its options redacted.
   * @param name the user's name of the network, for errors
   */
  async #create(name: string, body: NetworkBody): Promise<void> {
    await this.#docker.createNetwork(asBody(body)).catch((error: unknown) => {
      const cause = engineError(error);
      const options = { driver_opts: body.Options, 'ipam.options': body.IPAM?.Options };
      const message = driverErrorText(cause, options, [name]);
      throw new EngineError(`this node cannot create network ${name}: ${message}`, cause.retryable);
    });
  }

  async #configuration(name: string): Promise<NetworkInspectInfo> {
    try {
      return await this.#docker.getNetwork(encodeURIComponent(name)).inspect();
    } catch (error) {
      if (!hasStatus(error, 404)) throw error;
      throw new EngineError(
        `configuration network "${name}" not found on this node: create it with \`docker network create --config-only\``,
        false,
      );
    }
  }

  /** Removes a network, and resolves with whether it is gone. Containers that an earlier agent has started may still use it. */
  async #remove(idOrName: string): Promise<boolean> {
    try {
      await this.#docker.getNetwork(idOrName).remove();
      return true;
    } catch (error) {
      if (hasStatus(error, 404)) return true;
      if (hasStatus(error, 403)) return false;
      throw error;
    }
  }
}

const idOf = ({ Labels }: NetworkInspectInfo): string => Labels?.[standInLabel] ?? '';
