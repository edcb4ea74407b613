/** Finds the default addresses on which the engine publishes a container's port if the port specifies none. */
import type { ResponseOf } from '../domain/interface/operations/mod.ts';
import { compact } from '../domain/common/compact.ts';
import { Queue } from '../lib/async.ts';
import { ifAbsent } from './docker-errors.ts';
import type { EngineClient } from './engine-client.ts';
import { engineNetwork, removeEngineNetwork } from './engine-networks.ts';

/** The name of a temporary network. It is fixed, so that the next query removes a network that a killed daemon has left. */
const sampleName = 'natswarm-default-options';
const queries = new Queue();

async function addressOn(engine: EngineClient, name: string): Promise<string | undefined> {
  const network = await engineNetwork(engine, name);
  return network?.Options?.['com.docker.network.bridge.host_binding_ipv4'];
}

/**
 * Reads the default address from a temporary network, because the API shows `default-network-opts` only on a new one. A config-only network
 * gets no device, subnet or rule.
 */
async function addressOnNewNetwork(engine: EngineClient): Promise<string | undefined> {
  const remove = (): Promise<unknown> => removeEngineNetwork(engine, sampleName).catch(ifAbsent);
  if (await engineNetwork(engine, sampleName)) await remove();
  const body = { Name: sampleName, Driver: 'bridge', ConfigOnly: true };
  await engine.send({ method: 'POST', path: '/networks/create', body });
  return addressOn(engine, sampleName).finally(remove);
}

/** Resolves with the engine's `ip`, and the `host_binding_ipv4` of its `default-network-opts`. */
export async function portDefaultsOf(
  engine: EngineClient,
): Promise<ResponseOf<'node.port-defaults'>> {
  const [DefaultBridge, NewNetworks] = await Promise.all([
    addressOn(engine, 'bridge'),
    queries.run(() => addressOnNewNetwork(engine)),
  ]);
  return compact({ DefaultBridge, NewNetworks });
}
