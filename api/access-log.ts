import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { TokenBucket } from '../domain/common/bucket.ts';
import { limits } from '../domain/common/limits.ts';
import { swarmLabels } from '../engine/docker-config.ts';
import { ifAbsent } from '../engine/docker-errors.ts';
import { inspectContainer } from '../engine/engine-containers.ts';
import { background } from '../lib/report.ts';
import type { AccessReporter, Deps } from './call.ts';
import { remoteSenderOf } from './listeners/relay.ts';
import { taskInSlot, taskOfContainer } from './proxy/task-containers.ts';

export interface AccessLogPorts extends Pick<Deps, 'engine' | 'userOf' | 'log'> {
  readonly swarm: Pick<Deps['swarm'], 'local' | 'command' | 'lastState'>;
  /** Returns a monotonic time, ms. */
  readonly now: () => number;
}

type Action = 'exec' | 'port-forward';
/** The fields of `access.note` that say which container was accessed. */
type Target = Partial<Record<'task' | 'container' | 'node', string | undefined>>;

const createExecPath = /^\/containers\/(.+)\/exec$/;

/**
 * Reports execs and port forwards to the leader, for the audit log. The request itself never waits for that, and a report that fails is
 * only logged: an operator may need `docker exec` most while the swarm has no leader. Workers cannot send commands, and report nothing.
 */
export class AccessLog implements AccessReporter {
  readonly #ports: AccessLogPorts;
  readonly #budgets = new Map<Action, TokenBucket>();
  /** The users and tasks of the recent port forwards. A forward opens a connection for each of its clients, which are reported once. */
  readonly #forwards = new Set<string>();
  #forwardsSince = 0;

  constructor(ports: AccessLogPorts) {
    this.#ports = ports;
  }

  noteExec(req: IncomingMessage, res: ServerResponse, path: string): void {
    const reference = req.method === 'POST' ? createExecPath.exec(path)?.[1] : undefined;
    if (reference === undefined) return;
    const report = this.#begin('exec', req.socket);
    res.once('finish', () => {
      if (res.statusCode === 201) report(() => this.#containerNamed(reference));
    });
  }

  beginForward(client: Socket): (taskId: string) => void {
    const report = this.#begin('port-forward', client);
    return (task) =>
      report(async (via) => (this.#isNewForward(`${task} ${via}`) ? { task } : undefined));
  }

  /** Looks up the socket's user at once, because the socket may soon be closed. Returns the function that sends the report. */
  #begin(
    action: Action,
    socket: Socket,
  ): (find: (via?: string) => Promise<Target | undefined>) => void {
    const { swarm, userOf, log, now } = this.#ports;
    const { manager, nodeId } = swarm.local();
    if (!manager) return () => undefined;
    const budget = this.#budgets.getOrInsertComputed(
      action,
      () => new TokenBucket(limits.accessReports, now()),
    );
    if (!budget.take(1, now()))
      return () => log('access_not_recorded', { action, error: 'too many requests' }, 'warn');
    const sender = remoteSenderOf(socket) ?? userOf(socket);
    return (find) => {
      const send = async (): Promise<void> => {
        const via = await sender;
        const target = await find(via);
        if (target)
          await swarm.command('access.note', { action, ...target, by: `node ${nodeId}`, via });
      };
      background(send(), log, 'access_not_recorded');
    };
  }

  #isNewForward(key: string): boolean {
    const now = this.#ports.now();
    if (now >= this.#forwardsSince + limits.forwardReportMs) {
      this.#forwards.clear();
      this.#forwardsSince = now;
    }
    const isNew = !this.#forwards.has(key);
    this.#forwards.add(key);
    return isNew;
  }

  /** Finds a container as `containerPlace` does: one of this node has priority over a task's name. */
  async #containerNamed(reference: string): Promise<Target> {
    const { swarm, engine } = this.#ports;
    const local = await inspectContainer(engine, reference).catch(ifAbsent);
    if (local !== undefined) {
      const task = local.Config.Labels?.[swarmLabels.taskId];
      return { task, container: local.Name.replace(/^\//, ''), node: swarm.local().nodeId };
    }
    const view = await swarm.lastState();
    const task = taskOfContainer(view, reference) ?? taskInSlot(view, reference);
    return { task: task?.id, container: reference };
  }
}
