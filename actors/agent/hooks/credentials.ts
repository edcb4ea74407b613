import type { TaskGrant } from '../../../domain/orchestration/sessions/dependency.ts';
import type { Membership } from '../../../domain/managers/ca/membership.ts';
import { renewAt } from '../../../domain/managers/ca/renewal.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { hasClientLabel } from '../../../domain/spec/labels/client.ts';
import { ChangeSignal } from '../../../lib/async.ts';
import { pause } from '../../../lib/clock.ts';
import { background } from '../../../lib/report.ts';
import type { Runtime } from '../../../lib/runtime.ts';
import type { UplinkPorts } from '../ports/agent.ts';
import { abortedError, EngineError } from '../ports/executor.ts';
import type { ContainerHost, ContainerParts, CredentialStore, TaskHook } from '../ports/hooks.ts';
import { shortErrorText } from '../task-status.ts';
import { fetchDependency, type WaitingPorts } from '../uplink.ts';

export interface CredentialsPorts
  extends UplinkPorts,
    Pick<Runtime, 'wallNow'>,
    Pick<WaitingPorts, 'note'> {}

/** The credentials directory in the container. */
const target = '/run/natswarm-client';
/** Interval between checks of the wall clock, and minimum age of a certificate that is renewed for its age, ms. */
const checkMs = 60_000;
const retryMs = 5_000;

interface Issued {
  /** Wall clock, ms. */
  readonly renewAt: number;
  /** The root CA certificates and the managers' bus addresses that the node knew when it sent the request, as JSON. */
  readonly membership: string;
}

/** Gives bus credentials to tasks of services with the label `natswarm.client.allow`, and renews them in place. */
export class CredentialsHook implements TaskHook {
  readonly #ports: CredentialsPorts;
  readonly #store: CredentialStore;
  readonly #renewals = new Map<
    string,
    { readonly scope: AbortController; readonly strandedAt: number | undefined }
  >();
  readonly #changes = new ChangeSignal();
  #membership = '';

  constructor(ports: CredentialsPorts, store: CredentialStore) {
    this.#ports = ports;
    this.#store = store;
  }

  /** Renews all credentials if the roots or the managers' bus addresses have changed. */
  setMembership({ roots, managers }: Membership): void {
    this.#membership = JSON.stringify([roots, managers.map(({ bus }) => bus).sort()]);
    this.#changes.notify();
  }

  /**
   * Renews the credentials of a task at once in two cases:
   * - The task was adopted from the previous agent, which may have missed a change or left the files half written.
   * - `strandedAt` has changed, which means that the leader revoked the task's credentials while this node was down.
   */
  async assigned({ id, serviceLabels, strandedAt }: Task): Promise<void> {
    const isCurrent = this.#renewals.has(id) && this.#renewals.get(id)?.strandedAt === strandedAt;
    if (hasClientLabel(serviceLabels) && !isCurrent && this.#store.has(id))
      this.#startRenewing(id, undefined, strandedAt);
  }

  async prepare(task: Task, _: ContainerHost, scope: AbortSignal): Promise<ContainerParts> {
    if (!hasClientLabel(task.serviceLabels)) return {};
    const source = this.#store.create(task.id);
    const issued = await this.#issue(task.id, scope, (reason) =>
      this.#ports.note(task.id, `waiting for bus credentials: ${reason}`),
    );
    this.#startRenewing(task.id, issued);
    return { files: [{ source, target }], env: [`NATSWARM_CLIENT=${target}`] };
  }

  /** Stops renewing the task's credentials. The files hook deletes their directory. */
  async removed(taskId: string): Promise<void> {
    this.#stopRenewing(taskId);
  }

  close(): void {
    for (const taskId of this.#renewals.keys()) this.#stopRenewing(taskId);
  }

  #stopRenewing(taskId: string): void {
    this.#renewals.get(taskId)?.scope.abort();
    if (this.#renewals.delete(taskId)) this.#changes.notify();
  }

  /** Starts the task's renewal loop, replacing an earlier one. Without `issued`, it begins by requesting a certificate. */
  #startRenewing(taskId: string, issued: Issued | undefined, strandedAt?: number): void {
    this.#stopRenewing(taskId);
    const scope = new AbortController();
    this.#renewals.set(taskId, { scope, strandedAt });
    const renewing = this.#keepRenewed(taskId, issued, scope.signal);
    background(renewing, this.#ports.log, 'task_hook_failed');
  }

  async #keepRenewed(taskId: string, first: Issued | undefined, scope: AbortSignal): Promise<void> {
    const { clock, log, wallNow } = this.#ports;
    const warn = (error: string): void =>
      log('task_credentials_not_renewed', { task: taskId, error }, 'warn');
    let issued = first;
    while (!scope.aborted)
      try {
        if (issued?.membership === this.#membership && wallNow() < issued.renewAt)
          await this.#changes.pause(clock, checkMs);
        else issued = await this.#issue(taskId, scope, warn);
      } catch (error) {
        if (scope.aborted) return;
        // The leader has revoked the task's access. If that was due to an outage of this node, `assigned` starts over.
        if (error instanceof EngineError) return this.#stopRenewing(taskId);
        warn(shortErrorText(error));
        await pause(clock, retryMs, scope);
      }
  }

  /** Requests a certificate for the task and stores it. Waits until there is a leader. */
  async #issue(id: string, scope: AbortSignal, onWait: (reason: string) => void): Promise<Issued> {
    const { random, wallNow } = this.#ports;
    const membership = this.#membership;
    const request = { taskId: id, kind: 'client', id, request: this.#store.request(id) } as const;
    const { data } = await fetchDependency(this.#ports, request, `of task ${id}`, scope, onWait);
    if (scope.aborted) throw abortedError();
    const validity = this.#store.write(id, JSON.parse(data) as TaskGrant);
    return { membership, renewAt: Math.max(renewAt(validity, random()), wallNow() + checkMs) };
  }
}
