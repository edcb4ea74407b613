/** DNSConfig of a container, which becomes its `/etc/resolv.conf`. */
import type { ContainerSpec, ServiceSpec } from '../model/spec.ts';
import { isPrintable, printableLine } from '../common/printable.ts';
import { parseAddress } from '../common/address.ts';
import { invalid } from './faults.ts';

type DnsConfig = NonNullable<ContainerSpec['DNSConfig']>;

/** The zone of a link-local IPv6 address. */
const zone = /%(?=[\w.:-]+$)(?<=:.*).+/;

/** Reports whether the text is a valid name server, which must be an IP address. */
export const isNameserver = (text: string): boolean =>
  parseAddress(text.replace(zone, '')) !== undefined;

interface Rule {
  readonly field: keyof DnsConfig;
  readonly isValid: (value: string) => boolean;
  /** Returns the error text for an invalid value. */
  readonly refusal: (value: string) => string;
}

/** The rules for each field. They refuse values that Swarm accepts, but that make tasks fail to start or add lines to the file. */
const rules: readonly Rule[] = [
  {
    field: 'Nameservers',
    isValid: isNameserver,
    refusal: (value) => `bad nameserver address ${value}: must be an IP address`,
  },
  {
    field: 'Search',
    isValid: isPrintable,
    refusal: (value) => `bad DNS search domain ${value}: it has control characters`,
  },
  {
    field: 'Options',
    isValid: isPrintable,
    refusal: (value) => `bad DNS option ${value}: it has control characters`,
  },
];

/**
 * Throws if the spec adds an invalid DNS setting.
 * @param before the present spec. Its settings, which earlier versions may have accepted, do not block other changes.
 */
export function checkDns(spec: ServiceSpec, before?: ServiceSpec): void {
  const { DNSConfig = {} } = spec.TaskTemplate.ContainerSpec;
  const configBefore = before?.TaskTemplate.ContainerSpec.DNSConfig ?? {};
  for (const { field, isValid, refusal } of rules) {
    const wrong = DNSConfig[field]?.find(
      (value) => !isValid(value) && configBefore[field]?.includes(value) !== true,
    );
    if (wrong !== undefined) throw invalid(`ContainerSpec: ${refusal(printableLine(wrong))}`);
  }
}

/** Returns the valid parts of a stored config. Earlier versions did not check it. */
export const usableDns = (config: DnsConfig = {}): DnsConfig =>
  Object.fromEntries(
    rules.flatMap(({ field, isValid }) => {
      const given = config[field];
      return given === undefined ? [] : [[field, given.filter(isValid)]];
    }),
  );
