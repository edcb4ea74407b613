import { mapped } from './supported-fields.ts';
import type { ComposeService } from './service.ts';
import type { ComposeProject } from './stack-file.ts';

/** Returns the values of a bridge driver option on a service's networks. Networks with other drivers ignore it, and are skipped. */
export const bridgeOption = (
  { networks = {} }: ComposeService,
  project: ComposeProject,
  option: string,
): readonly string[] =>
  Object.keys(networks).flatMap((name) => {
    const { driver = 'bridge', driver_opts: options } = project.networks?.[name] ?? {};
    return (driver === 'bridge' && options?.[`com.docker.network.bridge.${option}`]) || [];
  });

/** Applies `host_binding_ipv4`: the address of published ports that do not name one. */
export function withDefaultAddresses(project: ComposeProject): ComposeProject {
  const services = mapped(project.services ?? {}, (service) => {
    const address = bridgeOption(service, project, 'host_binding_ipv4').find(
      (one) => one !== '0.0.0.0',
    );
    if (address === undefined || service.ports === undefined) return service;
    return { ...service, ports: service.ports.map((port) => ({ host_ip: address, ...port })) };
  });
  return { ...project, services };
}
