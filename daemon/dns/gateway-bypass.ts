import { isIPv4 } from 'node:net';
import type { ContainerInspectInfo } from 'dockerode';
import { dnsGatewayLabel } from '../../domain/network/container-dns.ts';
import { followEvents } from '../../engine/engine-changes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { Rounds } from '../../lib/async.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { background, type Report } from '../../lib/report.ts';
import { bypassRules } from '../../netplane/firewall/dns-rules.ts';
import { run } from '../../netplane/run.ts';

const engineLimitMs = 10_000;

/** Returns the gateway that natswarm has put before a container's own servers. Users can set or copy the label, so it is checked. */
export function gatewayOf({ Config, HostConfig }: ContainerInspectInfo): string | undefined {
  const gateway = Config.Labels[dnsGatewayLabel] ?? '';
  const isShared = /^(?:host$|container:)/.test(HostConfig.NetworkMode ?? '');
  return isIPv4(gateway) && gateway === HostConfig.Dns?.[0] && !isShared ? gateway : undefined;
}

/**
 * Lets standalone containers use their own `--dns` servers without delay when natswarm cannot answer. The engine asks the gateway first,
 * waits 4 s for it, and cannot change that list. So rules in each container's network namespace fail those queries at once.
 */
export class GatewayBypass {
  readonly #engine: EngineClient;
  readonly #report: Report;
  readonly #rounds = new Rounds(() => this.#refresh());
  /** The gateway of each network namespace that has the rules. A container gets a new namespace when it starts. */
  #gateways: ReadonlyMap<string, string> = new Map();

  constructor(engine: EngineClient, report: Report) {
    this.#engine = engine;
    this.#report = report;
  }

  follow(scope: AbortSignal): Promise<void> {
    const starts = { type: ['container'], event: ['start'], label: [dnsGatewayLabel] };
    const refresh = (): void => background(this.#rounds.next(), this.#report, 'dns_bypass_not_set');
    return followEvents(this.#engine, starts, refresh, scope);
  }

  /** Makes the containers skip the gateway unless another daemon starts soon. Never rejects, because containers may have ended. */
  async beforeStop(): Promise<void> {
    await Promise.allSettled(
      Array.from(this.#gateways, ([namespace, gateway]) =>
        load(namespace, bypassRules(gateway, 'stopping')),
      ),
    );
  }

  async #refresh(): Promise<void> {
    const { docker } = this.#engine;
    const abortSignal = timeoutSignal(engineLimitMs);
    const gateways = new Map<string, string>();
    const prepare = async (id: string): Promise<void> => {
      const container = await docker.getContainer(id).inspect({ abortSignal });
      const namespace = container.NetworkSettings.SandboxKey;
      const gateway = gatewayOf(container);
      if (gateway === undefined || namespace === '') return;
      if (!this.#gateways.has(namespace)) await load(namespace, bypassRules(gateway, 'running'));
      gateways.set(namespace, gateway);
    };
    const filters = { label: [dnsGatewayLabel] };
    for (const { Id } of await docker.listContainers({ filters, abortSignal }))
      await prepare(Id).catch((error: unknown) =>
        this.#report('dns_bypass_not_set', { container: Id, error }),
      );
    this.#gateways = gateways;
  }
}

const load = (namespace: string, rules: string): Promise<string> =>
  run(['nsenter', `--net=${namespace}`, 'nft', '-f', '-'], rules);
