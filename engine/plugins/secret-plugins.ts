import type { EngineClient } from '../engine-client.ts';
import type { SecretDrivers } from '../../actors/manager/ports.ts';
import { limits } from '../../domain/common/limits.ts';
import { decode, omitEmpty, struct, textType, base64Bytes } from '../../domain/model/decode.ts';
import { checkData } from '../../domain/spec/dependency.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { findPlugin, type PluginDirs } from './engine-plugins.ts';
import { callPlugin, pluginError } from './plugin-call.ts';

const responseType = struct('drivers.SecretsProviderResponse', {
  Value: omitEmpty(base64Bytes),
  Err: omitEmpty(textType()),
});
const capability = 'secretprovider';

/** Returns the adapter that uses the engine's plugins as secret drivers (`docker.secretprovider/1.0`). */
export const secretPlugins = (
  engine: () => Pick<EngineClient, 'json'>,
  dirs?: PluginDirs,
): SecretDrivers => ({
  async check(driver) {
    await findPlugin(engine(), driver, capability, timeoutSignal(limits.pluginFindMs), dirs);
  },
  async fetch(driver, request, scope) {
    const address = await findPlugin(engine(), driver, capability, scope, dirs);
    const response = await callPlugin(address, '/SecretProvider.GetSecret', request, scope);
    const { Value = '', Err } = decode(responseType, response);
    if (Err !== undefined) throw pluginError(Err);
    checkData('secret', { Data: Value });
    return Value;
  },
});
