// Commands and bad inputs that are run, in this order, against dockerd's own swarm mode and against natswarm. Exit code,
// output and message must be the same after normalisation (normalise.ts), except where a row says why they differ.

import { isFull } from '../support/tier.ts';
import { attached } from './attached.ts';
import { badSpecs } from './bad-specs.ts';
import { dependencies } from './dependencies.ts';
import { ended, outside, started } from './cluster.ts';
import { genericResources } from './generic-resources.ts';
import { jobs } from './jobs.ts';
import { lists } from './lists.ts';
import { names } from './names.ts';
import { networks, networksOutside } from './networks.ts';
import { nodes } from './nodes.ts';
import { forOneCli, type Row } from './row.ts';
import { services } from './services.ts';
import { flags } from './flags.ts';
import { tasks } from './tasks.ts';
import { templates } from './templates.ts';
import { updates } from './updates.ts';
import { versionRows } from './versions.ts';
import { volumes } from './volumes.ts';

const objects: readonly Row[] = [
  ...services,
  ...flags,
  ...networks,
  ...attached,
  ...names,
  ...dependencies,
  ...volumes,
  ...forOneCli(templates),
  ...updates,
  ...tasks,
  ...jobs,
  ...genericResources,
  ...lists,
  ...badSpecs,
  ...versionRows,
];

export const table: readonly Row[] = [
  ...outside,
  ...networksOutside,
  ...started,
  ...nodes,
  // the default tier has the swarm's life cycle and its node
  ...(isFull ? objects : []),
  ...ended,
];
