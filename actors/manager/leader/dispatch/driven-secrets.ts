import type {
  DependencyResponse,
  DrivenSecret,
} from '../../../../domain/orchestration/sessions/dependency.ts';
import { Fault } from '../../../../domain/common/errors.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { driverErrorText } from '../../../../domain/monitoring/redaction/errors.ts';
import { KeyedQueue, within } from '../../../../lib/async.ts';
import { timeoutOn } from '../../../../lib/clock.ts';
import { firstToEnd } from '../../../../lib/scopes.ts';
import type { SecretDrivers } from '../../ports.ts';
import type { TermPorts } from '../ports.ts';

export interface DrivenSecretsPorts extends Pick<TermPorts, 'clock' | 'nodeId' | 'replica'> {
  /** The secret driver plugins. If absent, secrets cannot use drivers. */
  readonly secretDrivers?: SecretDrivers | undefined;
}

/**
 * Fetches the contents of secrets from their driver plugins. Each task gets its own, which is kept only until its node has it. A slow
 * driver delays neither other drivers nor the leader: the node repeats its request, and gets the result of the same call.
 */
export class DrivenSecrets {
  readonly #ports: DrivenSecretsPorts;
  readonly #calls = new Map<string, Promise<string>>();
  readonly #queues = new KeyedQueue(limits.secretCallsMax);
  readonly #scope = new AbortController();

  constructor(ports: DrivenSecretsPorts) {
    this.#ports = ports;
  }

  stop(): void {
    this.#scope.abort();
    this.#calls.clear();
  }

  /** Returns a secret's content for one task. Rejects with the reason `driver-failed`, or with `Unavailable` if the node should retry. */
  async contentOf(secret: DrivenSecret): Promise<DependencyResponse> {
    const { request, isTemplate } = secret;
    const key = `${request.TaskID} ${request.SecretName}`;
    const call = this.#calls.get(key) ?? this.#begin(key, secret);
    const late = new Fault('Unavailable', `driver ${secret.driver} has not responded yet`);
    const wait = timeoutOn(this.#ports.clock, limits.secretWaitMs);
    try {
      return { data: await within(wait, call, () => late), ...(isTemplate && { isTemplate }) };
    } finally {
      // After a timeout the call is kept for the node's next request.
      if (!wait.aborted) this.#forget(key, call);
    }
  }

  #begin(key: string, secret: DrivenSecret): Promise<string> {
    if (this.#calls.size >= limits.secretCallsPendingMax)
      throw new Fault('Unavailable', 'too many secret driver requests are pending');
    const { clock } = this.#ports;
    const call = this.#queues.run(secret.driver, () => this.#fetch(secret));
    this.#calls.set(key, call);
    const expire = (): void => {
      clock.setTimeout(() => this.#forget(key, call), limits.secretRetentionMs);
    };
    call.then(expire, expire);
    return call;
  }

  async #fetch({ driver, request }: DrivenSecret): Promise<string> {
    const { clock, nodeId, replica, secretDrivers } = this.#ports;
    const timeout = timeoutOn(clock, limits.secretCallMs);
    const scope = firstToEnd([this.#scope.signal, timeout]);
    const late = (): Error => new Error(`no response within ${limits.secretCallMs / 1_000} s`);
    try {
      if (secretDrivers === undefined) throw new Error(`plugin "${driver}" not found`);
      return await within(scope, secretDrivers.fetch(driver, request, scope), late);
    } catch (error) {
      const manager = replica.store.node(nodeId)?.description?.hostname ?? nodeId;
      const { SecretName, SecretLabels, ServiceName = '', ServiceLabels } = request;
      const labels = { 'secrets.labels': SecretLabels, 'deploy.labels': ServiceLabels };
      const cause = driverErrorText(error, labels, [SecretName, ServiceName]);
      throw new Fault(
        'NotFound',
        `unable to get secret ${SecretName} from driver ${driver} on manager ${manager}: ${cause}`,
        'manager',
        'driver-failed',
      );
    }
  }

  #forget(key: string, call: Promise<string>): void {
    if (this.#calls.get(key) === call) this.#calls.delete(key);
  }
}
