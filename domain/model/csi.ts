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

/** Appends the tag `latest` to a plugin name that has no tag. */
const withTag = (name: string): string => (/:[^/:]*$/.test(name) ? name : `${name}:latest`);

/** Finds the plugin for a volume's driver among a node's CSI plugins. */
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
