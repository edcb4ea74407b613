// A program that is let in and sends whatever it likes, on every subject that it may write to: the manager answers or refuses, and
// others notice nothing.

import { expect, test } from '@jest/globals';
import { fuzzBus } from '../support/bus-fuzz.ts';
import { withManager } from '../support/one-manager.ts';

test('invalid messages do a manager no harm', () =>
  withManager('client-fuzz', async (manager) => {
    const { daemon } = manager;
    const pids = [daemon.pid, daemon.serverPid()];
    expect(await fuzzBus(manager)).toBeGreaterThan(1_000);
    expect([daemon.pid, daemon.serverPid()]).toEqual(pids);
    expect(await daemon.mustDocker('service', 'ls', '--format={{.Name}}')).toMatch(/^(fuzz)?$/);
  }));
