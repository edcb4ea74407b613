/** A deploy never changes an existing network. This module names the declared settings that are therefore not in force. */
import { blocksOverlap, blockText, type IpBlock, ipBlock } from '../../domain/common/ip.ts';
import type { ApiNetwork } from '../../domain/model/docker-api.ts';
import { vniOption } from '../../domain/model/network.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { subnetCount } from '../../domain/spec/ipam.ts';
import { stackLabel } from '../../domain/spec/labels/stack.ts';

/** A network of a translated stack file. */
export interface DeclaredNetwork {
  readonly name?: string;
  readonly external?: boolean;
  readonly driver?: string;
  readonly driver_opts?: Labels;
  readonly internal?: boolean;
  readonly attachable?: boolean;
  readonly labels?: Labels;
  readonly ipam?: { readonly config?: readonly { readonly subnet?: string }[] };
}

export type DeclaredNetworks = Readonly<Record<string, DeclaredNetwork>>;

/** The stack's present networks. */
export interface DeployedNetworks {
  readonly networks: readonly ApiNetwork[];
  /** Whether the swarm encrypts all overlay networks. */
  readonly isTrafficEncrypted: boolean;
}

/** A setting's two values, normalized so that equivalent ones are equal. */
interface Setting {
  readonly field: string;
  readonly declared: string | boolean;
  readonly deployed: string | boolean;
  /** If true, the values are not shown, because they are free text that may contain a password. */
  readonly isPrivate?: boolean;
}

const encryptedField = 'driver_opts.encrypted';
const unset = 'not set';

export interface NetworkDrift {
  /** Names the settings, and the remedy. */
  readonly text: string;
  /** True if the file declares the network `internal` or encrypted, but its traffic would not be isolated or encrypted. */
  readonly lacksProtection: boolean;
}

/** Describes each of the stack's networks that differs from its declaration. */
export function networkDrifts(
  stack: string,
  declarations: DeclaredNetworks,
  { networks, isTrafficEncrypted }: DeployedNetworks,
): readonly NetworkDrift[] {
  return Object.entries(declarations).flatMap(([key, declaration]) => {
    const name = declaration.name ?? `${stack}_${key}`;
    const network = networks.find(({ Name, Scope }) => Name === name && Scope === 'swarm');
    if (network === undefined || declaration.external === true) return [];

    const differences = settingsOf(declaration, network).filter(
      ({ declared, deployed }) => declared !== deployed,
    );
    if (differences.length === 0) return [];

    const lacksEncryption = differences.some(
      ({ field, deployed }) => field === encryptedField && deployed === unset,
    );
    const lacksIsolation = declaration.internal === true && network.Internal !== true;
    const text = [
      `network ${name} already exists and cannot be changed, so these settings are not in force:`,
      ...differences.map(differenceText),
      ...(lacksEncryption ? [encryptionAdvice(isTrafficEncrypted)] : []),
      ...replacementAdvice(key, declaration, network),
    ].join('\n  ');
    return { text, lacksProtection: lacksIsolation || (lacksEncryption && !isTrafficEncrypted) };
  });
}

function differenceText({ field, declared, deployed, isPrivate }: Setting): string {
  const shown = (value: string | boolean, word: string) =>
    isPrivate && value !== unset ? word : value;
  const other = declared === unset ? 'set' : 'another value';
  return `  ${field}: ${shown(declared, 'set')} in the file, ${shown(deployed, other)} on the network`;
}

function settingsOf(declaration: DeclaredNetwork, network: ApiNetwork): readonly Setting[] {
  const { driver = 'overlay', internal = false, attachable = false, labels = {} } = declaration;
  const common: readonly Setting[] = [
    { field: 'driver', declared: untagged(driver), deployed: untagged(network.Driver) },
    { field: 'internal', declared: internal, deployed: network.Internal === true },
    { field: 'attachable', declared: attachable, deployed: network.Attachable === true },
    ...entrySettings('labels', labels, network.Labels ?? {}, (label) => label !== stackLabel),
  ];
  // For other drivers, the API does not show the options and subnets as they were requested.
  if (network.Driver !== 'overlay') return common;
  return [
    ...common,
    ...optionSettings(declaration.driver_opts ?? {}, network.Options ?? {}),
    ...subnetSettings(declaredSubnets(declaration), deployedSubnets(network)),
  ];
}

const untagged = (plugin: string): string => plugin.replace(/:latest$/, '');

function optionSettings(declared: Labels, deployed: Labels): readonly Setting[] {
  // As in Docker, only the presence of this option counts.
  const encryption = (options: Labels): string => ('encrypted' in options ? 'set' : unset);
  // The swarm adds the VXLAN IDs itself. Bridge options apply to services, if at all.
  const isCompared = (option: string): boolean =>
    !['encrypted', vniOption].includes(option) && !option.startsWith('com.docker.network.bridge.');
  return [
    { field: encryptedField, declared: encryption(declared), deployed: encryption(deployed) },
    ...entrySettings('driver_opts', declared, deployed, isCompared),
  ];
}

/** Returns one setting for each key that either map has. */
function entrySettings(
  field: string,
  declared: Labels,
  deployed: Labels,
  isCompared: (key: string) => boolean,
): readonly Setting[] {
  const quoted = (value: string | undefined): string =>
    value === undefined ? unset : JSON.stringify(value);
  return Object.keys({ ...declared, ...deployed })
    .filter(isCompared)
    .map((key) => ({
      field: `${field}.${key}`,
      // Stack files escape each dollar sign.
      declared: quoted(declared[key]).replaceAll('$$', '$'),
      deployed: quoted(deployed[key]),
      isPrivate: !key.startsWith('com.docker.network.'),
    }));
}

const declaredSubnets = ({ ipam }: DeclaredNetwork): readonly string[] =>
  (ipam?.config ?? []).flatMap(({ subnet }) => subnet ?? []).map(canonicalSubnet);

const deployedSubnets = ({ IPAM }: ApiNetwork): readonly string[] =>
  (IPAM?.Config ?? []).flatMap(({ Subnet }) => Subnet ?? []).map(canonicalSubnet);

function canonicalSubnet(subnet: string): string {
  const block = ipBlock(subnet);
  return block === undefined ? subnet : blockText(block);
}

/**
 * Returns the subnet difference, or nothing if creating the network from the file could result in the deployed subnets. The swarm adds
 * subnets to the declared ones: an IPv4 subnet if none is declared and, on a network with IPv6, as many as give both families equal counts.
 */
function subnetSettings(
  declared: readonly string[],
  deployed: readonly string[],
): readonly Setting[] {
  const ipv6Count = (subnets: readonly string[]): number =>
    subnets.filter((subnet) => subnet.includes(':')).length;
  const expectedIpv4 = subnetCount(declared.map((Subnet) => ({ Subnet })));
  const expectedIpv6 = ipv6Count(declared) > 0 ? expectedIpv4 : 0;
  const isInForce =
    declared.every((subnet) => deployed.includes(subnet)) &&
    deployed.length === expectedIpv4 + expectedIpv6 &&
    ipv6Count(deployed) === expectedIpv6;
  if (isInForce) return [];
  const text = (subnets: readonly string[]): string => subnets.join(' and ') || unset;
  return [{ field: 'ipam.config.subnet', declared: text(declared), deployed: text(deployed) }];
}

const encryptionAdvice = (isTrafficEncrypted: boolean): string =>
  isTrafficEncrypted
    ? 'Its traffic is encrypted anyway, for as long as the whole swarm is.'
    : 'Its traffic between nodes is not encrypted. "natswarm swarm encrypt" encrypts all overlay networks, and replaces no task.';

/** Advises a new name, because that is an ordinary update. Removing the stack would drop its pins and its dispatched jobs. */
function replacementAdvice(
  key: string,
  declaration: DeclaredNetwork,
  network: ApiNetwork,
): readonly string[] {
  const rename = `To apply the settings, set networks.${key}.name to an unused name`;
  const remove = `run "docker network rm ${shellWord(network.Name)}"`;
  const steps = overlaps(declaredSubnets(declaration), deployedSubnets(network))
    ? `${rename}, omit its "ipam" to free the subnet, deploy, and ${remove}. Then undo both edits, and deploy again.`
    : `${rename}, deploy, and ${remove}.`;
  return [steps, 'That replaces the tasks on this network, and keeps their volumes.'];
}

function overlaps(subnets: readonly string[], others: readonly string[]): boolean {
  const blocksOf = (all: readonly string[]): readonly IpBlock[] =>
    all.flatMap((subnet) => ipBlock(subnet) ?? []);
  return blocksOf(subnets).some((one) =>
    blocksOf(others).some((other) => blocksOverlap(one, other)),
  );
}
