import { unlessTooOld } from '../client/ask-daemon.ts';
import { Client } from '../client/client.ts';
import { filtered, withoutEvidence } from '../domain/model/docker-api.ts';
import type { Labels, ServiceSpec } from '../domain/model/spec.ts';
import type { DaemonHost } from '../client/host.ts';
import { rawLines } from '../dashboard/server/logs.ts';
import { compareText } from '../domain/ids.ts';
import type { ResponseOf } from '../domain/operations/mod.ts';
import { jobLabels } from '../domain/spec/job-labels.ts';
import { isJobTemplate } from '../domain/spec/job-template.ts';
import { stackLabel } from '../domain/spec/stack-label.ts';
import { timeoutSignal } from '../lib/clock.ts';

const logsTimeoutMs = 5_000;

/** Whether a stack's service is a job that a program has started. Apart from templates, only those can have a retention in a stack. */
export const isOneOffJob = (spec: { readonly Labels?: Labels | null } = {}): boolean =>
  spec.Labels?.[jobLabels.retain] !== undefined && !isJobTemplate(spec);

/** A client with the queries for one stack. */
export class StackApi extends Client {
  readonly stack: string;

  constructor(host: DaemonHost, stack: string) {
    super(host);
    this.stack = stack;
  }

  /** The filter that selects the stack's objects of a kind. */
  protected filterOf(_noun: string): Record<string, readonly string[]> {
    return { label: [`${stackLabel}=${this.stack}`] };
  }

  async list<T>(noun: string): Promise<readonly T[]> {
    const path = `${filtered(`/${noun}`, this.filterOf(noun))}&status=true`;
    const all = await this.get<readonly (T & { Spec?: Partial<ServiceSpec> })[]>(path);
    return withoutEvidence(all).filter(({ Spec }) => !isOneOffJob(Spec));
  }

  /** Asks the nodes about these volumes and directories. The result is empty if the daemon is too old for that. */
  async survey(names: readonly string[], devices = false): Promise<ResponseOf<'volume.survey'>> {
    if (names.length === 0) return [];
    return (await this.call('volume.survey', { names, devices }).catch(unlessTooOld)) ?? [];
  }

  /** The newest log lines across these tasks of a service. */
  async logs(
    spec: ServiceSpec,
    taskIds: readonly string[],
    count: number,
  ): Promise<readonly string[]> {
    const signal = timeoutSignal(logsTimeoutMs);
    const query = `stdout=1&stderr=1&timestamps=1&tail=${count}`;
    const lines: string[] = [];
    const read = async (id: string): Promise<void> => {
      const stream = await this.stream(`/tasks/${id}/logs?${query}`, signal);
      for await (const { text } of rawLines(stream, spec.TaskTemplate.ContainerSpec?.TTY !== true))
        if (/^\d{4}-/.test(text)) lines.push(text);
    };
    // a task's node may be down, or its container gone
    await Promise.allSettled(taskIds.map(read));
    const time = (line: string): string => line.slice(0, line.indexOf(' ') + 1);
    return lines
      .toSorted((a, b) => compareText(time(a), time(b)))
      .slice(-count)
      .map((line) => line.slice(time(line).length));
  }
}
