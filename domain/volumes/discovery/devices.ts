import type { Labels } from '../../model/spec.ts';

/** Where a volume's options put its data. A value is '' if it is not set. */
export interface VolumeBacking {
  readonly device: string;
  /** The `addr` in the option `o`. Undefined if it is unknown, as on nodes of 0.7. */
  readonly addr?: string | undefined;
}

/** For each node, the backing of its volumes. Undefined for a node that has not reported them. */
export type DeviceReports = readonly (ReadonlyMap<string, VolumeBacking> | undefined)[];

const hostname = /^[\w.-]{1,253}$/;
const ipv6Address = /^\[?[\da-f]{0,4}:[\da-f:.]{1,44}(?:%[\w.-]{1,15})?\]?$/;

/**
 * Returns the file server that a volume's option `o` names with `addr`, or '' for none. The rest of `o` can hold passwords. So can a
 * mistyped value, as in `addr=nas password=X`: anything but a hostname or an IP address is therefore undefined.
 */
export function serverAddressIn(options: Labels | null | undefined): string | undefined {
  const entry = options?.['o']?.split(',').find((one) => one.startsWith('addr='));
  const address = entry?.slice('addr='.length).toLowerCase() ?? '';
  return address === '' || hostname.test(address) || ipv6Address.test(address)
    ? address
    : undefined;
}

/** Returns the values of this field on the nodes that have the volume. Undefined unless all nodes have reported it. */
export function reportedValues(
  name: string,
  field: keyof VolumeBacking,
  reports: DeviceReports,
): string[] | undefined {
  const values = reports.flatMap((volumes) => volumes?.get(name) ?? []).map((one) => one[field]);
  const isComplete = !reports.includes(undefined) && values.every((one) => one !== undefined);
  return isComplete ? [...new Set(values)] : undefined;
}
