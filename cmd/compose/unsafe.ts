import type { ComposeService } from './service.ts';
import type { ComposeProject } from './stack-file.ts';

type Risk = (service: ComposeService, project: ComposeProject) => unknown;

/** Fields that cannot be deployed, and without which a service would be less secure or lose data. */
const risks: Readonly<Record<string, Risk>> = {
  'network_mode: its traffic would bypass the other container': ({ network_mode: mode = '' }) =>
    /^(service|container):/.test(mode),
  'security_opt: it would run without this confinement': ({ security_opt: options }) =>
    options?.some((option) => !/[:=](unconfined|disable|false)$/.test(option)),
  'runtime: it would run without this sandbox': ({ runtime = 'runc' }) =>
    !['runc', 'crun', 'nvidia'].includes(runtime),
  'volumes_from: data would be lost with the container; mount named volumes in both services': ({
    volumes_from: others,
  }) => others?.length,
  'ports: a port in host mode would be open on all addresses': ({ ports }) =>
    ports?.some(
      ({ mode, host_ip: ip = '::' }) => mode === 'host' && ip !== '::' && ip !== '0.0.0.0',
    ),
  'networks: the restrictions in driver_opts would not apply': ({ networks = {} }, project) =>
    Object.keys(networks).some((name) => {
      const options = project.networks?.[name]?.driver_opts ?? {};
      return (
        options['com.docker.network.bridge.enable_icc'] === 'false' ||
        options['com.docker.network.bridge.host_binding_ipv4']
      );
    }),
};

export const risksIn = (project: ComposeProject, name: string): readonly string[] =>
  Object.entries(risks).flatMap(([text, applies]) =>
    applies(project.services?.[name] ?? {}, project) ? `${name}: ${text}` : [],
  );
