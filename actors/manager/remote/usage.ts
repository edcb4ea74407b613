import type { Bus } from '../../../bus/ports.ts';
import { usageReplyFrom, type UsageRequest } from '../../../bus/probe-bodies.ts';
import { subjects } from '../../../bus/subjects.ts';
import type { Used } from '../../../domain/monitoring/usage/overview.ts';

const responseMs = 5_000;
const request: UsageRequest = { measure: 'usage' };

/** Resolves with what a node's tasks use, by task ID, or with undefined if it gives no valid response. */
export async function usageOn(
  bus: Pick<Bus, 'request'>,
  nodeId: string,
): Promise<ReadonlyMap<string, Used> | undefined> {
  const body = await bus
    .request(subjects.node(nodeId, 'probe'), request, responseMs)
    .catch(() => undefined);
  const reply = usageReplyFrom(body);
  return reply && new Map(reply.tasks.map(({ id, ...used }) => [id, used]));
}
