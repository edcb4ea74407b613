import { type Format, unversioned } from './format.ts';

/** Records of the state log, which have had versions from the beginning. */
export const recordFormat: Format = { what: 'record of the log', version: 1, upgrades: {} };

export const checkpointFormat: Format = {
  what: 'checkpoint',
  version: 1,
  // in older ones, tasks may contain their whole template
  upgrades: { [unversioned]: (old) => ('templates' in old ? {} : { templates: [] }) },
};

export const journalFormat: Format = { what: 'journal', version: 1, upgrades: {} };

/** Files of `natswarm backup`. The checkpoint in them has its own version. */
export const backupFormat: Format = { what: 'backup', version: 1, upgrades: {} };

/** Message bodies on the bus, as a node's hello states it. Subjects have their own version. */
export const wireFormat: Format = {
  what: 'hello',
  version: 1,
  upgrades: { [unversioned]: () => ({}) },
};
