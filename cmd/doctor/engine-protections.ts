import type { Finding } from '../../domain/model/finding.ts';
import { listed } from '../../domain/common/words.ts';

/** The protections in the engine's configuration that do not cover the swarm. */
export interface EngineProtections {
  /** The engine's `ip`, which is the address of the default bridge's published ports. */
  readonly ip: string | undefined;
  /** The engine's `default-network-opts` for bridges. */
  readonly bridgeDefaults: Readonly<Record<string, string>>;
  readonly authorizationPlugins: readonly string[];
}

const bridgePrefix = 'com.docker.network.bridge.';
export const bindingOption = `${bridgePrefix}host_binding_ipv4`;
const manual = 'See docs/security.md#docker-engine-settings';

/** Returns the address to which the engine restricts ports by default, or undefined if it publishes them on all. */
export const defaultAddress = ({ ip, bridgeDefaults }: EngineProtections): string | undefined =>
  [ip, bridgeDefaults[bindingOption]].find(
    (address = '') => !['', '0.0.0.0', '::'].includes(address),
  );

/**
 * Returns a warning for each protection that is configured but not in force.
 * @param exposed The services that publish a port on all addresses of this node.
 */
export const protectionFindings = (
  protections: EngineProtections,
  exposed: readonly string[],
): readonly Finding[] =>
  [
    addressFinding(defaultAddress(protections), exposed),
    isolationFinding(protections),
    authorizationFinding(protections),
  ].filter((finding) => finding !== undefined);

function addressFinding(
  address: string | undefined,
  exposed: readonly string[],
): Finding | undefined {
  if (address === undefined || exposed.length === 0) return undefined;
  return {
    id: 'engine-default-address',
    of: 'default port address',
    verdict: 'warning',
    said: `the engine's default is ${address}, but these services have ports on all addresses: ${listed(exposed, 10)}`,
    todo: `give each private port an address in its Compose file, such as 127.0.0.1:8080:80. ${manual}`,
  };
}

function isolationFinding({ bridgeDefaults }: EngineProtections): Finding | undefined {
  const disabled = ['enable_icc', 'enable_ip_masquerade'].filter((option) =>
    /^(?:0|f|false)$/i.test(bridgeDefaults[bridgePrefix + option] ?? ''),
  );
  if (disabled.length === 0) return undefined;
  return {
    id: 'engine-network-defaults',
    of: 'default network options',
    verdict: 'warning',
    said: `overlay networks ignore that the engine's default-network-opts disable ${disabled.join(' and ')}`,
    todo: `use separate networks to isolate services, and internal networks to block outbound traffic. ${manual}`,
  };
}

function authorizationFinding({ authorizationPlugins }: EngineProtections): Finding | undefined {
  if (authorizationPlugins.length === 0) return undefined;
  return {
    id: 'engine-authorization',
    of: 'authorization plugins',
    verdict: 'warning',
    said: `swarm requests, such as those for services and secrets, bypass ${listed(authorizationPlugins)}; other requests arrive there without the caller's identity`,
    todo: `give only administrators access to natswarm's API. ${manual}`,
  };
}
