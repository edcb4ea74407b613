import type { Labels } from '../../model/spec.ts';
import { itemsOf } from './read.ts';

/** Gives each task of a service its own credentials for the bus, with these permissions. */
export const clientLabel = 'natswarm.client.allow';

/** Reports whether the client label is set. An empty value grants a connection without permissions. Stored objects may lack labels. */
export const hasClientLabel = (labels: Labels | undefined): labels is Labels =>
  typeof labels?.[clientLabel] === 'string';

/** Returns the label's permissions, or undefined without the label. They are sorted, so that a different order replaces no task. */
export const permissionsIn = (labels: Labels | undefined): readonly string[] | undefined =>
  hasClientLabel(labels) ? [...new Set(itemsOf(labels, clientLabel))].sort() : undefined;
