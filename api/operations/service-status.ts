import { quorumStatusOf } from '../../domain/maintenance/members.ts';
import { serviceHealthOf } from '../../domain/maintenance/service-health.ts';
import { isJob } from '../../domain/model/mode.ts';
import type { Service } from '../../domain/model/objects.ts';
import type { RequestOf } from '../../domain/interface/operations/mod.ts';
import { domainsOf } from '../../domain/proxy/status.ts';
import { servicesOf } from '../../domain/releases/content.ts';
import { impactLines } from '../../domain/releases/impact.ts';
import { stoppingNodes } from '../../domain/releases/standing.ts';
import { statusReportOf } from '../../domain/releases/status-report.ts';
import type { View } from '../../domain/store/view.ts';
import { getRelease, getService } from '../resolve.ts';
import type { Handlers } from './handler.ts';

/** Handlers of the operations that report whether services run. */
export const serviceStatusHandlers: Handlers = {
  async 'service.status'({ swarm, wallNow }, { id }) {
    const view = await swarm.read();
    const [service, now] = [getService(view, id), wallNow()];
    const Quorum = quorumStatusOf(view, service, now);
    return { ...statusReportOf(view, service, now), ...(Quorum && { Quorum }) };
  },
  async 'service.health'({ swarm, wallNow }, request) {
    const { stack, isRollback, release } = request;
    const view = await swarm.read();
    // The times of tasks are the leader's. With another clock, a task could seem to have lasted when it has just started.
    const now = wallNow() + swarm.leaderClockOffsetMs();
    const stopping = isRollback && stack !== undefined && stoppingNodes(view, stack);
    const impact =
      release !== undefined &&
      impactLines(view, getRelease(view, release), domainsOf(view, now), now);
    return {
      Services: selectServices(view, request).map((service) =>
        serviceHealthOf(view, service, now, isRollback),
      ),
      ...(stopping && { StoppingNodes: stopping.map(({ name }) => name) }),
      ...(impact && { Impact: impact }),
    };
  },
};

/** Returns the requested services. Jobs are left out of the whole swarm's, because programs may have started thousands. */
function selectServices(
  view: View,
  { stack, service }: RequestOf<'service.health'>,
): readonly Service[] {
  if (service !== undefined) return [getService(view, service)];
  if (stack !== undefined) return servicesOf(view, stack);
  return [...view.list('service')].filter((one) => !isJob(one));
}
