import { rmSync } from 'node:fs';
import type { ManagerFiles } from '../../actors/node/manager/ports.ts';
import { newKey, publicKeyPin } from '../../pki/mod.ts';
import {
  beginGeneration,
  beginJournal,
  forgetOtherGenerations,
  forgetStore,
  journalOf,
  setStateAside,
} from '../node/generation.ts';
import { applyLock } from '../node/key-lock.ts';
import type { NodeFiles } from '../node/node-files.ts';
import { seenFile, startDisk } from '../node/start-files.ts';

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
    // a new manager has nothing yet that another key has encrypted
    const dataKey = files.keys()?.dataKey ?? newKey().toString('hex');
    files.writeKeys({ dataKey, busIssuerSeed });
  },
  journal: (generation) => journalOf(files, generation),
  beginGeneration: (generation, checkpoint) => beginGeneration(files, generation, checkpoint),
  beginJournal: (generation, checkpoint) => beginJournal(files, generation, checkpoint),
  keepOnly: (generation) => forgetOtherGenerations(files, generation),
  forgetStore: (generation) => forgetStore(files, generation),
  setAside(generation, isWhole) {
    // its records may exist on this manager only
    rmSync(files.path('events'), { recursive: true, force: true });
    const parts = isWhole ? (['store', 'journal'] as const) : (['journal'] as const);
    return setStateAside(files, generation, Date.now(), parts);
  },
});
