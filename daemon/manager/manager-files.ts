import { rmSync } from 'node:fs';
import type { ManagerFiles } from '../../actors/node/manager/ports.ts';
import { newKey, publicKeyPin } from '../../pki/mod.ts';
import {
  beginGeneration,
  beginJournal,
  forgetOtherGenerations,
  forgetStore,
  journalOf,
  archiveStateWithinLimit,
} from '../node/generation.ts';
import { applyLock } from '../node/key-lock.ts';
import type { NodeFiles } from '../node/node-files.ts';
import { seenFile, startDisk } from '../node/start-files.ts';

/** Implements a manager's `ManagerFiles` port on the node's state directory. */
export const managerFiles = (files: NodeFiles): ManagerFiles => ({
  starts: startDisk(files),
  seen: seenFile(files),
  managers: () => files.managers(),
  peers: () => files.peers(),
  writePeers: (peers) => files.writePeers(peers),
  acceptKey: (nodeId, pin) => files.acceptKey(nodeId, pin),
  roots: () => files.certificate('root'),
  pin: () => publicKeyPin(files.certificate('node')),
  isRenewing: () => files.pendingKey() !== undefined,
  applyLock: (lock) => applyLock(files, lock),
  takeBusIssuer(busIssuerSeed) {
    // A new manager has no encrypted data yet, so it can generate a new data key.
    const dataKey = files.keys()?.dataKey ?? newKey().toString('hex');
    files.writeKeys({ dataKey, busIssuerSeed });
  },
  journal: (generation) => journalOf(files, generation),
  beginGeneration: (generation, checkpoint) => beginGeneration(files, generation, checkpoint),
  beginJournal: (generation, checkpoint) => beginJournal(files, generation, checkpoint),
  keepOnly: (generation) => forgetOtherGenerations(files, generation),
  forgetStore: (generation) => forgetStore(files, generation),
  archive(generation, isWhole) {
    // The event archive is deleted, because it describes records that may exist only on this manager.
    rmSync(files.path('events'), { recursive: true, force: true });
    const parts = isWhole ? (['store', 'journal'] as const) : (['journal'] as const);
    return archiveStateWithinLimit(files, generation, Date.now(), parts);
  },
});
