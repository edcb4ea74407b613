import { limits } from '../../../../domain/common/limits.ts';
import type { Network } from '../../../../domain/model/objects.ts';
import { driverErrorText } from '../../../../domain/monitoring/redaction/errors.ts';
import { type Applied, patchOf } from '../../../../domain/store/changes.ts';
import { within } from '../../../../lib/async.ts';
import { timeoutOn } from '../../../../lib/clock.ts';
import { background } from '../../../../lib/report.ts';
import type { NetworkDrivers } from '../../ports.ts';
import type { TermPorts } from '../ports.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import type { ClusterReconciler, ReconcilerPorts } from './reconciler.ts';

export interface PluginNetworksPorts extends ReconcilerPorts, Pick<TermPorts, 'clock'> {
  readonly networkDrivers?: NetworkDrivers | undefined;
}

/** Time after which a plugin that has failed is called again, ms. */
const retryMs = 5_000;

/**
 * Has Docker plugins allocate what their networks need in the whole cluster, as Swarm's managers do. A removed network is freed once:
 * if the leader is lost meanwhile, it stays allocated.
 */
export class PluginNetworks implements ClusterReconciler {
  readonly name = 'plugin-networks';
  readonly #ports: PluginNetworksPorts;

  constructor(ports: PluginNetworksPorts) {
    this.#ports = ports;
  }

  readonly observe = (applied: readonly Applied[]): boolean => {
    // A network has `plugin.options` once its plugin has allocated it.
    let hasPluginNetworkChanged = false;
    for (const { kind, before, after } of applied) {
      if (kind !== 'network') continue;
      hasPluginNetworkChanged ||= after?.plugin !== undefined;
      if (after === undefined && before?.plugin?.options !== undefined) this.#free(before);
    }
    return hasPluginNetworkChanged;
  };

  readonly plan = async (): Promise<PlanOutcome> => {
    const waiting = [...this.#ports.view.list('network')].filter(
      ({ plugin }) => plugin !== undefined && plugin.options === undefined,
    );
    const done = await Promise.all(waiting.map((network) => this.#allocate(network)));
    const wakeAt = done.every(Boolean) ? undefined : this.#ports.now() + retryMs;
    return { gone: false, idle: waiting.length === 0, wakeAt };
  };

  /** Has the plugin allocate a network, records the result, and resolves with whether it succeeded. */
  async #allocate(network: Network): Promise<boolean> {
    const { propose, report } = this.#ports;
    const { id, spec } = network;
    const allocation = await this.#call((drivers, scope) => drivers.allocate(network, scope)).then(
      (options) => ({ options }),
      (error: unknown) => {
        const text = driverErrorText(error, { driver_opts: spec.Options }, [spec.Name]);
        return { error: text.slice(0, limits.pluginErrorLengthMax) };
      },
    );
    if ('error' in allocation)
      report('network_not_allocated', { network: id, driver: spec.Driver, ...allocation }, 'warn');
    await propose((view) => {
      const { plugin } = view.get('network', id) ?? {};
      const isSame = 'error' in allocation && plugin?.error === allocation.error;
      return {
        changes:
          plugin === undefined || isSame
            ? []
            : [patchOf('network', id, { plugin: { ranges: plugin.ranges, ...allocation } })],
        result: {},
      };
    });
    return 'options' in allocation;
  }

  #free(network: Network): void {
    const { report } = this.#ports;
    const freed = this.#call((drivers, scope) => drivers.free(network, scope));
    background(freed, report, 'network_not_freed');
  }

  #call<T>(work: (drivers: NetworkDrivers, scope: AbortSignal) => Promise<T>): Promise<T> {
    const { clock, networkDrivers } = this.#ports;
    if (networkDrivers === undefined)
      return Promise.reject(new Error('this manager has no Docker plugins'));
    const scope = timeoutOn(clock, limits.networkPluginMs);
    const late = (): Error => new Error(`no response within ${limits.networkPluginMs / 1_000} s`);
    return within(scope, work(networkDrivers, scope), late);
  }
}
