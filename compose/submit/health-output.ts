import * as v from 'valibot';
import { Client } from '../../client/client.ts';
import type { DaemonHost } from '../../client/host.ts';
import type { ApiTask } from '../../domain/model/docker-api.ts';
import { timeoutSignal } from '../../lib/clock.ts';

const timeoutMs = 5_000;
const defaultRetries = 3;

const checkSchema = v.object({
  ExitCode: v.number(),
  Output: v.string(),
  End: v.optional(v.string()),
});
/** The response comes from the task's node, which is not trusted. */
const containerSchema = v.object({
  Config: v.object({ Healthcheck: v.object({ Retries: v.optional(v.number()) }) }),
  State: v.object({ Health: v.object({ FailingStreak: v.number(), Log: v.array(checkSchema) }) }),
});

/**
 * Returns the failed health check of a task, or undefined if there is none or it cannot be read. Its output may contain secrets, so it is
 * read from the container and never enters the swarm's state, events or alerts.
 */
export async function failedCheckOf(
  host: DaemonHost,
  serviceName: string,
  { ID, Slot, NodeID }: ApiTask,
): Promise<v.InferOutput<typeof checkSchema> | undefined> {
  const container = await new Client(host, timeoutSignal(timeoutMs))
    .get(`/containers/${serviceName}.${Slot ?? NodeID}/json?natswarm-task=${ID}`)
    .catch(() => undefined);
  if (!v.is(containerSchema, container)) return undefined;
  const { FailingStreak, Log } = container.State.Health;
  // checks continue while an unhealthy container is stopped, and then fail for that reason
  const retries = container.Config.Healthcheck.Retries || defaultRetries;
  const duringStop = Math.max(0, FailingStreak - retries);
  const check = Log.at(-1 - duringStop) ?? Log[0];
  return check?.ExitCode === 0 ? undefined : check;
}
