import type { Labels } from '../model/spec.ts';
import { itemsOf } from './labels.ts';

/** Gives each task of a service its own credentials for the bus, with these permissions. */
export const clientLabel = 'natswarm.client.allow';

/** Stored objects may lack labels. An empty value grants a connection without permissions. */
export const hasClientLabel = (labels: Labels | undefined): labels is Labels =>
  typeof labels?.[clientLabel] === 'string';

/** Sorted, so that a different spelling of the same permissions replaces no task. Undefined without the label. */
export const permissionsIn = (labels: Labels | undefined): readonly string[] | undefined =>
  hasClientLabel(labels) ? [...new Set(itemsOf(labels, clientLabel))].sort() : undefined;
