/** DNSConfig of a container, which becomes its `/etc/resolv.conf`. */
import type { ContainerSpec, ServiceSpec } from '../model/spec.ts';
import { isPrintable, printableLine } from '../printable.ts';
import { parseAddress } from '../address.ts';
import { invalid } from './faults.ts';

type DnsConfig = NonNullable<ContainerSpec['DNSConfig']>;

/** The zone of a link-local IPv6 address. */
const zone = /%(?=[\w.:-]+$)(?<=:.*).+/;

/** Name servers must be IP addresses. */
export const isNameserver = (text: string): boolean =>
  parseAddress(text.replace(zone, '')) !== undefined;

/** Refuses values that Swarm accepts, and with which tasks fail to start or the file gets extra lines. */
const rules: readonly (readonly [
  field: keyof DnsConfig,
  isRight: (value: string) => boolean,
  refusal: (value: string) => string,
])[] = [
  [
    'Nameservers',
    isNameserver,
    (value) => `bad nameserver address ${value}: must be an IP address`,
  ],
  ['Search', isPrintable, (value) => `bad DNS search domain ${value}: it has control characters`],
  ['Options', isPrintable, (value) => `bad DNS option ${value}: it has control characters`],
];

/** @param before the present config, which earlier versions accepted, and which does not block other changes */
export function checkDns(spec: ServiceSpec, before?: ServiceSpec): void {
  const { DNSConfig = {} } = spec.TaskTemplate.ContainerSpec;
  const known = before?.TaskTemplate.ContainerSpec.DNSConfig ?? {};
  for (const [field, isRight, refusal] of rules) {
    const wrong = DNSConfig[field]?.find(
      (value) => !isRight(value) && known[field]?.includes(value) !== true,
    );
    if (wrong !== undefined) throw invalid(`ContainerSpec: ${refusal(printableLine(wrong))}`);
  }
}

/** The valid parts of a stored config; earlier versions did not check it. */
export const usableDns = (config: DnsConfig = {}): DnsConfig =>
  Object.fromEntries(
    rules.flatMap(([field, isRight]) => {
      const given = config[field];
      return given === undefined ? [] : [[field, given.filter(isRight)]];
    }),
  );
