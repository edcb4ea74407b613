import { expect, test } from '@jest/globals';
import { checkProxy } from '../../../../actors/agent/proxy-checks.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { ChangeSignal } from '../../../../lib/async.ts';
import { systemClock as clock } from '../../../../lib/clock.ts';
import { MemoryHub } from '../../../support/memory-bus.ts';

test('a check that cannot run is reported as unknown', async () => {
  const [hub, end] = [new MemoryHub(clock), new AbortController()];
  const reports: unknown[] = [];
  hub.connect().subscribe(subjects.agents('sites'), ({ body, reply }) => {
    reports.push(body);
    reply?.({ ok: true });
    end.abort();
  });
  const site = { host: 'a.example', digest: 1, routes: [], tls: { chainPem: '', keyPem: '' } };
  const host = { check: () => Promise.reject(new Error('no namespace')), cutLost: async () => [] };
  const uplink = { nodeId: 'n1', bus: hub.connect(), clock, random: () => 0, log: () => undefined };
  const ports = { ...uplink, host, sites: () => [site], changes: new ChangeSignal() };
  await checkProxy(ports, 'proxy', end.signal);
  const error = 'cannot be checked: no namespace';
  expect(reports).toEqual([
    { taskId: 'proxy', checked: [{ host: 'a.example', digest: 1, error, isUnknown: true }] },
  ]);
});
