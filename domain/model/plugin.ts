import type { TypeOf } from './decode.ts';
import type { pluginType } from './task-types.ts';

/** A Docker plugin that a service installs on its nodes, with the names of Docker's API. */
export type PluginSpec = TypeOf<typeof pluginType>;

/**
 * Reports whether a task spec runs a plugin instead of a container. Such a spec still has a `ContainerSpec`, without an image, so that
 * all specs can be read in the same way.
 */
export const runsPlugin = ({ Runtime }: { readonly Runtime?: unknown }): boolean =>
  Runtime === 'plugin';
