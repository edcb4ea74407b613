import type Docker from 'dockerode';
import type { NetworkInspectInfo } from 'dockerode';
import { EngineError } from '../actors/agent/ports/executor.ts';
import type { LocalNetwork, LocalNetworks } from '../actors/agent/ports/networks.ts';
import { localLabel, standInLabel } from '../domain/network/stand-in.ts';
import { Queue } from '../lib/async.ts';
import { engineError, hasStatus } from './docker-errors.ts';
import { asBody } from './engine-client.ts';

/** The port, over the engine's API. */
export class DockerLocalNetworks implements LocalNetworks {
  readonly #docker: Docker;
  /** One operation at a time, so that the list of networks does not change meanwhile. */
  readonly #queue = new Queue();

  constructor(docker: Docker) {
    this.#docker = docker;
  }

  make(networks: readonly LocalNetwork[]): Promise<readonly string[]> {
    return this.#queue.run(async () => {
      const found = await this.#found();
      const names: string[] = [];
      for (const network of networks)
        names.push(
          found.find((one) => idOf(one) === network.id)?.Name ?? (await this.#make(network)),
        );
      return names;
    });
  }

  async named(ids: readonly string[]): Promise<readonly string[]> {
    const found = await this.#found();
    return found.filter((network) => ids.includes(idOf(network))).map(({ Name }) => Name);
  }

  removeUnused(isUsed: (id: string) => boolean): Promise<boolean> {
    return this.#queue.run(async () => {
      let isAll = true;
      for (const network of await this.#found())
        if (!isUsed(idOf(network))) isAll = (await this.#remove(network)) && isAll;
      return isAll;
    });
  }

  #found(): Promise<readonly NetworkInspectInfo[]> {
    return this.#docker.listNetworks({ filters: { label: [localLabel] } });
  }

  async #make({ id, spec }: LocalNetwork): Promise<string> {
    const { Name, Driver, Internal, Attachable, ConfigFrom } = spec;
    // the engine's own way (`ConfigFrom`) allows no labels, by which this network is found again
    const { Labels, ...own } =
      ConfigFrom === undefined
        ? { ...spec, EnableIPv6: spec.EnableIPv6 === true }
        : await this.#configuration(ConfigFrom);
    const body = {
      Name,
      Driver,
      Internal: Internal || own.Internal,
      Attachable,
      EnableIPv6: own.EnableIPv6,
      IPAM: { ...own.IPAM, Driver: own.IPAM?.Driver || 'default' },
      Options: own.Options,
      Labels: { ...Labels, [standInLabel]: id, [localLabel]: '' },
    };
    await this.#docker.createNetwork(asBody(body)).catch((error: unknown) => {
      const { message, retryable } = engineError(error);
      throw new EngineError(`this node cannot create network ${Name}: ${message}`, retryable);
    });
    return Name;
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

  /** Whether it is gone. Containers that an earlier agent has started may use it. */
  async #remove({ Id }: NetworkInspectInfo): Promise<boolean> {
    try {
      await this.#docker.getNetwork(Id).remove();
      return true;
    } catch (error) {
      if (hasStatus(error, 404)) return true;
      if (hasStatus(error, 403)) return false;
      throw error;
    }
  }
}

const idOf = ({ Labels }: NetworkInspectInfo): string => Labels?.[standInLabel] ?? '';
