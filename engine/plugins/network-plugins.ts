import type { EngineClient } from '../engine-client.ts';
import type { NetworkDrivers } from '../../actors/manager/ports.ts';
import { Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { AddressRange } from '../../domain/model/network.ts';
import { decode, omitEmpty, stringMap, struct, textType } from '../../domain/model/decode.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { findPlugin, managedPlugin, type PluginDirs } from './engine-plugins.ts';
import { callPlugin, pluginError } from './plugin-call.ts';

const responseType = struct('api.Response', {
  Scope: omitEmpty(textType()),
  Options: omitEmpty(stringMap),
  Err: omitEmpty(textType()),
});
const capability = 'networkdriver';

/** Returns the adapter that uses the engine's plugins as network drivers (`docker.networkdriver/1.0`). */
export function networkPlugins(
  engine: () => Pick<EngineClient, 'json'>,
  dirs?: PluginDirs,
): NetworkDrivers {
  const call = async (driver: string, method: string, body: object, scope: AbortSignal) => {
    const address = await findPlugin(engine(), driver, capability, scope, dirs);
    const reply = await callPlugin(address, `/NetworkDriver.${method}`, body, scope);
    const response = decode(responseType, reply);
    if (response.Err !== undefined) throw pluginError(response.Err);
    return response;
  };
  return {
    async find(driver) {
      const scope = timeoutSignal(limits.pluginFindMs);
      const managed = await managedPlugin(engine(), driver, scope);
      const capabilities = await call(driver, 'GetCapabilities', {}, scope).catch(unlessMissing);
      if (capabilities === undefined) return undefined;
      const isGlobal = capabilities.Scope === 'global';
      if (!isGlobal || managed !== undefined) return { name: managed?.Name ?? driver, isGlobal };
      throw new Fault(
        'InvalidArgument',
        `legacy plugin ${driver} of type NetworkDriver is not supported in swarm mode`,
      );
    },
    async allocate({ id, spec, plugin }, scope) {
      const { ranges = [] } = plugin ?? {};
      const body = {
        NetworkID: id,
        Options: spec.Options,
        IPv4Data: ranges.map(poolData),
        IPv6Data: ranges.flatMap(({ ipv6 }) => ipv6 ?? []).map(poolData),
      };
      return (await call(spec.Driver, 'AllocateNetwork', body, scope)).Options ?? {};
    },
    async free({ id, spec }, scope) {
      await call(spec.Driver, 'FreeNetwork', { NetworkID: id }, scope);
    },
  };
}

const poolData = ({ subnet, gateway }: AddressRange): object => ({
  AddressSpace: '',
  Pool: subnet,
  Gateway: `${gateway}/${subnet.split('/')[1]}`,
});

function unlessMissing(error: unknown): undefined {
  if (!(error instanceof Fault && error.reason === 'plugin-missing')) throw error;
}
