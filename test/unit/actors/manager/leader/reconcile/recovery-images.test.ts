import { expect, test } from '@jest/globals';
import {
  type ImageBackupPorts,
  RecoveryImages,
} from '../../../../../../actors/manager/leader/reconcile/recovery-images.ts';
import { newestLevel } from '../../../../../../domain/store/format/levels.ts';
import type { RecoveryAccess } from '../../../../../../domain/volumes/recovery/repository.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';

const description = { hostname: 'one', featureLevel: newestLevel };
const node = { id: 'n1', status: { state: 'ready' }, description };

function saveUnpinned(request: () => Promise<unknown>): ReturnType<RecoveryImages['save']> {
  const ports = {
    view: { list: () => [node] },
    bus: { request },
    clock: new VirtualClock(),
    scope: new AbortController().signal,
  } as unknown as ImageBackupPorts;
  const need = { name: 'app:1', pins: [], isMissed: false };
  return new RecoveryImages(ports, {} as RecoveryAccess).save([need], new Set(), []);
}

test('the backup of an unpinned image fails while a node that may have it does not respond', async () => {
  const { error } = await saveUnpinned(() => Promise.reject(new Error('timeout')));
  expect(error).toMatch(/app:1.*one did not respond/);
});

test('an unpinned image that no node offers belongs to a registry, and needs no backup', async () => {
  const result = await saveUnpinned(async () => ({ ok: true }));
  expect(result).toEqual({ saved: [], error: undefined });
});
