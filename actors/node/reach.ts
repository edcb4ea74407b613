import { BusError } from '../../bus/ports.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Registry } from '../../supervisors/registry.ts';
import type { Reach } from '../mailboxes.ts';
import type { Manager } from '../manager/manager.ts';
import type { Awaitable } from './awaitable.ts';

/** Reaches this daemon's own actors directly, and others over the bus of the manager that runs. */
export const reachOf = (
  { registry, clock }: { readonly registry: Registry; readonly clock: Clock },
  running: Awaitable<Manager>,
): Reach => ({
  registry,
  clock,
  bus: {
    publish: (subject, body) => running.current?.bus.publish(subject, body),
    request: async (subject, body, timeoutMs) => {
      if (running.current === undefined) throw new BusError('disconnected', 'no manager runs');
      return running.current.bus.request(subject, body, timeoutMs);
    },
  },
});
