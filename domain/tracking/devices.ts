/** For each node, the option `device` of its volumes, or '' for none. Undefined for a node that has not reported them. */
export type DeviceReports = readonly (ReadonlyMap<string, string> | undefined)[];

/** Returns the devices with which the nodes have this volume. Undefined unless all nodes have reported. */
export const devicesOf = (name: string, reports: DeviceReports): string[] | undefined =>
  reports.includes(undefined)
    ? undefined
    : [...new Set(reports.flatMap((volumes) => volumes?.get(name) ?? []))];
