import type { Stored } from '../../model/objects.ts';
import { kindRow } from './kind.ts';

/** The swarm's credential for a registry, whose host is the ID. */
export interface RegistryLogin extends Stored {
  readonly username: string;
  /** In the format of the header X-Registry-Auth. */
  readonly auth: string;
}

export const registryKind = kindRow<RegistryLogin>()({ hasVersionOfSpec: false, indexes: {} });
