import { filtered } from '../domain/model/docker-api.ts';
import type { ServiceSpec } from '../domain/model/spec.ts';
import { askJson, operationsOf } from '../client/ask-daemon.ts';
import type { DaemonHost } from '../client/host.ts';
import { Daemon } from '../client/daemon.ts';
import { rawLines } from '../dashboard/server/logs.ts';
import { compareText } from '../domain/ids.ts';
import { stackLabel } from '../domain/spec/stack-label.ts';
import { timeoutSignal } from '../lib/clock.ts';
import type { Call, HttpOperation } from '../domain/operations/mod.ts';

const logsTimeoutMs = 5_000;

/** The objects of one stack in the daemon's API. Requests that the daemon refuses reject with its error. */
export class StackApi {
  readonly stack: string;
  readonly call: Call<HttpOperation>;
  readonly #host: DaemonHost;

  constructor(host: DaemonHost, stack: string) {
    this.stack = stack;
    this.call = operationsOf(host);
    this.#host = host;
  }

  list<T>(noun: string): Promise<readonly T[]> {
    const label = [`${stackLabel}=${this.stack}`];
    return this.get(`${filtered(`/${noun}`, { label })}&status=true`);
  }

  get<T>(path: string): Promise<T> {
    return askJson(this.#host, { method: 'GET', path });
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
      const stream = await new Daemon(this.#host).stream(`/tasks/${id}/logs?${query}`, signal);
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

  send<T>(method: 'POST' | 'DELETE', path: string, body?: object): Promise<T> {
    return askJson(this.#host, { method, path, body });
  }
}
