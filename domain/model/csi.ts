import type { Labels } from './spec.ts';

/** Where a volume or a node is, for example `{region: 'R1', zone: 'Z2'}`. */
export interface Topology {
  readonly Segments?: Labels;
}

/** A volume that the scheduler has chosen for a mount of a task. */
export interface VolumeAttachment {
  readonly id: string;
  /** As in the mount: the volume's name, or `group:` and a group. */
  readonly source: string;
  readonly target: string;
}

/** Names of plugins have the tag `latest` if they have none. */
const withTag = (name: string): string => (/:[^/:]*$/.test(name) ? name : `${name}:latest`);

/** The plugin of a node for a volume's driver. */
export const csiPluginOf = (
  plugins: readonly NodeCsiInfo[] | undefined,
  driver: string,
): NodeCsiInfo | undefined =>
  plugins?.find(({ PluginName }) => withTag(PluginName) === withTag(driver));

/** A CSI plugin of a node, in the field names of Docker's API. */
export interface NodeCsiInfo {
  readonly PluginName: string;
  /** The plugin's ID of the node. */
  readonly NodeID: string;
  readonly MaxVolumesPerNode?: number;
  readonly AccessibleTopology?: Topology;
}
