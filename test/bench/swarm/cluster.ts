import { readdirSync, readFileSync } from 'node:fs';
import { Agent, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ApiService, type ApiTask, filtered } from '../../../domain/model/docker-api.ts';
import { SLEEP } from '../../support/engine.ts';
import type { Host, Hosts } from '../../support/hosts.ts';
import { endpointOf, type System } from '../../support/outages/systems.ts';

/** Polls at a twentieth of the time waited, so that neither the error nor the load is large. */
export async function poll(isDone: () => Promise<boolean>): Promise<void> {
  for (const began = performance.now(); !(await isDone());) {
    const waited = performance.now() - began;
    if (waited > 120_000) throw new Error(`timed out: ${String(isDone)}`);
    await sleep(Math.min(100, Math.max(10, waited / 20)));
  }
}

/** Four hosts with one of the systems, behind the same client. The first three are managers. */
export class Cluster {
  readonly hosts: Hosts;
  readonly system: System;
  /** The manager that gets the requests. */
  via: Host;
  agent: Agent | false = new Agent({ keepAlive: true });

  constructor(hosts: Hosts, system: System) {
    this.hosts = hosts;
    this.system = system;
    this.via = hosts.host(1);
  }

  endpoint(host = this.via): Host['engine'] | Host['daemon'] {
    return endpointOf(this.system, host);
  }

  open(method: string, path: string, body?: object, timeout = 20_000): Promise<IncomingMessage> {
    const options = {
      socketPath: this.endpoint().socket,
      agent: this.agent,
      method,
      path: `/v1.47${path}`,
      timeout,
    };
    return new Promise((resolve, reject) => {
      const sent = request(
        { ...options, headers: { 'content-type': 'application/json' } },
        resolve,
      );
      sent
        .on('timeout', () => sent.destroy(new Error(`${method} ${path}: no response`)))
        .on('error', reject)
        .end(body && JSON.stringify(body));
    });
  }

  async send(method: string, path: string, body?: object, timeout?: number): Promise<string> {
    const response = await this.open(method, path, body, timeout);
    const content = await text(response);
    if (Number(response.statusCode) >= 300) throw new Error(`${method} ${path}: ${content}`);
    return content;
  }

  async get<T>(path: string): Promise<T> {
    return JSON.parse(await this.send('GET', path)) as T;
  }

  /** Returns the service's ID. */
  async create(
    Name: string,
    Replicas: number,
    container: object = {},
    Labels?: object,
  ): Promise<string> {
    const response = await this.send('POST', '/services/create', {
      Name,
      Labels,
      Mode: { Replicated: { Replicas } },
      TaskTemplate: { ContainerSpec: { Image: SLEEP, ...container } },
    });
    return (JSON.parse(response) as { ID: string }).ID;
  }

  /** A GET and a POST, like the docker CLI. */
  async update(
    name: string,
    change: object = { Labels: { at: `${performance.now()}` } },
  ): Promise<void> {
    const { ID, Version, Spec } = await this.get<ApiService>(`/services/${name}`);
    await this.send('POST', `/services/${ID}/update?version=${Version.Index}`, {
      ...Spec,
      ...change,
    });
  }

  untilRunning(count: number, counts: (task: ApiTask) => boolean = () => true): Promise<void> {
    return poll(async () => {
      const tasks = await this.get<readonly ApiTask[]>(
        filtered('/tasks', { 'desired-state': ['running'] }),
      );
      return (
        tasks.filter((task) => task.Status.State === 'running' && counts(task)).length === count
      );
    });
  }

  /** Removes all services, and waits for the end of their containers. */
  async clear(): Promise<void> {
    for (const { ID } of await this.get<readonly ApiService[]>('/services'))
      await this.send('DELETE', `/services/${ID}`);
    await poll(async () => (await this.get<readonly ApiTask[]>('/tasks')).length === 0);
    for (const { engine } of this.hosts.all)
      await poll(async () => (await engine.mustDocker('ps', '-aq')) === '');
  }
}

/** '' for a process that has ended. */
function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

export const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** Of a process's threads and of its ended children, ms. Clock ticks are too coarse for idle threads. */
export function cpuMs(pid: number): number {
  const stat = read(`/proc/${pid}/stat`);
  if (stat === '') return 0;
  const children = stat.replace(/.*\) /, '').split(' ').slice(13, 15).map(Number);
  const threads = readdirSync(`/proc/${pid}/task`).map((id) =>
    Number(read(`/proc/${pid}/task/${id}/schedstat`).split(' ')[0]),
  );
  return sum(threads) / 1e6 + sum(children) * 10;
}

export const programOf = (pid: number): string => read(`/proc/${pid}/comm`).trim();
