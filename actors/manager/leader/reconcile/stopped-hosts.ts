import type { Bus } from '../../../../bus/ports.ts';
import { probeReplyFrom } from '../../../../bus/probe-bodies.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { isInStopGrace, isUnanswering } from '../../../../domain/model/node-state.ts';
import {
  isAnswer,
  nodeAnswered,
  type TaskProbe,
  taskProbes,
} from '../../../../domain/assign/stopped-node.ts';
import { limits } from '../../../../domain/limits.ts';
import type { Node } from '../../../../domain/model/objects.ts';
import type { ProbeHost } from '../../ports.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

interface StoppedHostsPorts extends ReconcilerPorts {
  readonly bus: Pick<Bus, 'request'>;
  readonly probeHost: ProbeHost;
}

const probeEveryMs = 2_000;
const hostTries = 3;
/** The node ends a probe earlier, ms. */
const answerMs = limits.probeMs + 2_000;

/** Watches nodes whose daemon was stopped. Their tasks get clients during the stop grace, but only while they answer. */
export function stoppedHostsOf(ports: StoppedHostsPorts): ClusterReconciler {
  const { view, bus, probeHost, now } = ports;
  const name = 'stopped-hosts';
  /** Undefined if the probe itself fails. */
  const taskAnswers = async ({ from, url }: TaskProbe): Promise<boolean | undefined> => {
    const reply = await bus
      .request(subjects.node(from.nodeId, 'probe'), { taskId: from.id, url }, answerMs)
      .then(probeReplyFrom, () => undefined);
    return reply && (reply.ok || isAnswer(reply.error));
  };
  const hostAnswers = async ({ status }: Node): Promise<boolean> => {
    for (let tries = 0; tries < hostTries; tries++)
      if ((await probeHost(status.addr)) !== 'nothing') return true;
    return false;
  };
  const check = async (node: Node): Promise<void> => {
    const results = (await hostAnswers(node))
      ? await Promise.all(taskProbes(view, node).map(taskAnswers))
      : [false];
    const answers = !results.includes(false);
    if ((answers && results.includes(undefined)) || answers !== isUnanswering(node)) return;
    await commitPlan(ports, { part: name }, (state, ctx) => ({
      changes: nodeAnswered(state, node, answers, ctx.now),
    }));
  };
  return {
    name,
    observe: (applied) =>
      applied.some(
        ({ kind, before, after }) => kind === 'node' && after?.stoppedAt !== before?.stoppedAt,
      ),
    async plan() {
      const wakeAt = now() + probeEveryMs;
      const nodes = [...view.list('node')].filter(isInStopGrace);
      await Promise.all(nodes.map(check));
      return { gone: false, idle: true, ...(nodes.length > 0 && { wakeAt }) };
    },
  };
}
