import { dnsGatewayLabel } from '../../domain/orchestration/network/container-dns.ts';
import { dnsGateways } from '../../engine/dns-gateways.ts';
import { followEvents } from '../../engine/engine-changes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { Rounds } from '../../lib/async.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { background, type Report } from '../../lib/report.ts';
import { bypassRules } from '../../netplane/firewall/dns-rules.ts';
import { runIn } from '../proxy/run-in.ts';

const engineLimitMs = 10_000;
const stopLimitMs = 1_000;

/**
 * Lets standalone containers use their own `--dns` servers without delay when natswarm is down. The engine queries the gateway first,
 * waits 4 s for it, and cannot change that list. So rules in each container's network namespace fail those queries at once.
 */
export class GatewayBypass {
  readonly #engine: EngineClient;
  readonly #report: Report;
  readonly #rounds = new Rounds(() => this.#refresh());
  /** The network namespaces that have the rules. A container gets a new one when it starts. */
  #prepared: ReadonlySet<string> = new Set();

  constructor(engine: EngineClient, report: Report) {
    this.#engine = engine;
    this.#report = report;
  }

  /** Installs the rules in each container that uses the gateway for DNS when it starts, until the scope aborts. */
  follow(scope: AbortSignal): Promise<void> {
    const starts = { type: ['container'], event: ['start'], label: [dnsGatewayLabel] };
    const refresh = (): void => background(this.#rounds.next(), this.#report, 'dns_bypass_not_set');
    return followEvents(this.#engine, starts, refresh, scope);
  }

  /** Makes the containers skip the gateway unless another daemon starts soon. Never rejects, because the engine may be gone. */
  async beforeStop(): Promise<void> {
    if (this.#prepared.size === 0) return;
    const gateways = await dnsGateways(this.#engine, timeoutSignal(stopLimitMs)).catch(() => []);
    for (const [namespace, gateway] of gateways)
      await this.#load(namespace, bypassRules(gateway, 'stopping'));
  }

  async #refresh(): Promise<void> {
    const gateways = await dnsGateways(this.#engine, timeoutSignal(engineLimitMs));
    for (const [namespace, gateway] of gateways)
      if (!this.#prepared.has(namespace))
        await this.#load(namespace, bypassRules(gateway, 'running'));
    this.#prepared = new Set(gateways.keys());
  }

  async #load(namespace: string, rules: string): Promise<void> {
    await runIn(namespace, ['nft', '-f', '-'], rules).catch((error: unknown) =>
      this.#report('dns_bypass_not_set', { namespace, error }),
    );
  }
}
