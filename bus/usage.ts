import * as v from 'valibot';
import { limits } from '../domain/common/limits.ts';
import { count, cutLine, cutList, lenient, name, reader } from './wire.ts';

const amount = v.pipe(v.number(), v.finite(), v.minValue(0));
const connections = v.pipe(
  count,
  v.transform((open) => Math.min(open, limits.connectionsMax)),
);
const usage = v.object({
  tasks: cutList(
    v.object({
      id: name(limits.descriptionNameMax),
      cpu: amount,
      memory: amount,
      load: lenient(amount),
      loadError: lenient(cutLine(limits.probeErrorLengthMax)),
    }),
    limits.taskUsagesSentMax,
  ),
  connections: lenient(
    cutList(
      v.object({ id: name(limits.descriptionNameMax), open: connections }),
      limits.servicesCountedMax,
    ),
  ),
  held: lenient(cutList(name(limits.descriptionNameMax), limits.servicesCountedMax)),
});

/**
 * A node's metrics for autoscaling. They are not stored in the log.
 * - `tasks`: each task's CPU cores, bytes of memory, and custom metric (`load`) or why it is unknown.
 * - `connections`: each service's open connections through this node. It is 0 when the last one has just closed; unlisted ones have none.
 * - `held`: the services scaled to zero for which a client is waiting.
 */
export type UsageReport = Readonly<v.InferOutput<typeof usage>>;
export const usageFrom = reader(usage);
