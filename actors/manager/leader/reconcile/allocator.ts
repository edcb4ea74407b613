import { Allocator } from '../../../../domain/orchestration/allocator/allocator.ts';
import { findListeners, type PortCheckPorts } from '../port-check.ts';
import {
  type ClusterReconciler,
  commitPlan,
  promptPace,
  type ReconcilerPorts,
} from './reconciler.ts';

/** Allocates addresses, virtual IPs and published ports, in passes over all objects that wait for them. */
export function allocatorOf(ports: ReconcilerPorts & PortCheckPorts): ClusterReconciler {
  const allocator = new Allocator(ports.view);
  return {
    name: 'allocator',
    pace: promptPace,
    observe: (applied) => allocator.observe(applied),
    async plan() {
      const candidates = allocator.portCandidates(ports.view);
      if (candidates.length > 0) allocator.avoid(await findListeners(ports, candidates));
      return commitPlan(ports, { part: 'allocator' }, (view, ctx) => {
        const { changes, reasons, more } = allocator.pass(view, ctx);
        return { changes, reasons, ...(more && { wakeAt: ctx.now }) };
      });
    },
  };
}
