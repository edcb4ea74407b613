import { parserFor } from '../api/logs/pieces.ts';
import { WholeLines } from '../api/logs/whole-lines.ts';
import { Client } from '../client/client.ts';
import { filtered, withoutEvidence } from '../domain/model/docker-api.ts';
import type { Labels, ServiceSpec } from '../domain/model/spec.ts';
import type { DaemonHost } from '../client/host.ts';
import { compareText } from '../domain/common/ids.ts';
import type { TaskLine } from '../domain/monitoring/logs/merge.ts';
import type { ResponseOf } from '../domain/interface/operations/mod.ts';
import { jobLabels } from '../domain/spec/labels/job.ts';
import { isJobTemplate } from '../domain/spec/job-template.ts';
import { stackLabel } from '../domain/spec/labels/stack.ts';
import { timeoutSignal } from '../lib/clock.ts';

const logsTimeoutMs = 5_000;

/**
 * Reports whether a stack's service is a one-off job that a client started, rather than a part of the stack file. In a stack, only such
 * jobs and job templates have the retention label.
 */
export const isOneOffJob = (spec: { readonly Labels?: Labels | null } = {}): boolean =>
  spec.Labels?.[jobLabels.retain] !== undefined && !isJobTemplate(spec);

/** A client with the queries for one stack. */
export class StackApi extends Client {
  readonly stack: string;

  constructor(host: DaemonHost, stack: string) {
    super(host);
    this.stack = stack;
  }

  /** Returns the filter that selects the stack's objects of a kind. */
  protected filterOf(_noun: string): Record<string, readonly string[]> {
    return { label: [`${stackLabel}=${this.stack}`] };
  }

  /** Lists the stack's objects of a kind, such as `services`. Omits one-off jobs, and "evidence": failed tasks kept for their logs. */
  async list<T>(noun: string): Promise<readonly T[]> {
    const path = `${filtered(`/${noun}`, this.filterOf(noun))}&status=true`;
    const all = await this.get<readonly (T & { Spec?: Partial<ServiceSpec> })[]>(path);
    return withoutEvidence(all).filter(({ Spec }) => !isOneOffJob(Spec));
  }

  /** Queries the nodes for the state of these volumes and directories. With `devices`, they also report devices and server addresses. */
  async survey(names: readonly string[], devices = false): Promise<ResponseOf<'volume.survey'>> {
    if (names.length === 0) return [];
    return this.call('volume.survey', { names, devices });
  }

  /** Returns the newest `count` log lines across these tasks. */
  async logs(taskIds: readonly string[], count: number): Promise<readonly string[]> {
    const signal = timeoutSignal(logsTimeoutMs);
    const query = `stdout=1&stderr=1&timestamps=1&details=1&tail=${count}`;
    const lines: TaskLine[] = [];
    const read = async (id: string): Promise<void> => {
      const stream = await this.stream(`/tasks/${id}/logs?${query}`, signal);
      for await (const batch of new WholeLines(stream, parserFor(stream))) lines.push(...batch);
    };
    // a task's node may be down, or its container gone
    await Promise.allSettled(taskIds.map(read));
    return lines
      .toSorted((a, b) => compareText(a.time, b.time))
      .slice(-count)
      .map(({ text }) => text);
  }
}
