import { engineLabels, isSecurityOption } from '../../domain/spec/labels/engine.ts';
import { type ComposePort, isBound } from './ports.ts';
import type { ComposeService } from './service.ts';

/** Replaces the fields that nodes pass to Docker Engine by natswarm's container labels for them. */
export const withEngineLabels = (service: ComposeService): ComposeService =>
  withHostPorts(withSecurityOptions(service));

const withLabel = (service: ComposeService, name: string, value: string): ComposeService =>
  value === '' ? service : { ...service, labels: { [name]: value, ...service.labels } };

function withSecurityOptions({
  security_opt: given = [],
  ...service
}: ComposeService): ComposeService {
  // Docker also accepts a colon after the option's name
  const options = given.map((option) => option.replace(/^(apparmor|label):/, '$1='));
  const others = options.filter((option) => !isSecurityOption(option));
  return withLabel(
    { ...service, ...(others.length > 0 && { security_opt: others }) },
    engineLabels.securityOptions,
    options.filter(isSecurityOption).join(' '),
  );
}

/** Returns a port's key, `PUBLISHED:TARGET/PROTOCOL`. A range is published at its first port. */
const keyOf = ({ published = '', target, protocol = 'tcp' }: ComposePort): string =>
  `${Number(published.split('-')[0])}:${target}/${protocol}`;

/** Moves the addresses of host-mode ports into a container label, and lists each port once, however many addresses it has. */
function withHostPorts(service: ComposeService): ComposeService {
  const { ports = [], network_mode: mode } = service;
  const hostPorts = ports.filter((port) => port.mode === 'host');
  if (!hostPorts.some(isBound) || mode === 'host' || mode === 'none') return service;
  // Returns the entries for the same port, including this one. They differ only in `host_ip`.
  const entriesForSamePort = (port: ComposePort): readonly ComposePort[] =>
    hostPorts.filter((other) => keyOf(other) === keyOf(port));
  // `isBound` means published on one address only. A port that is also published on all addresses needs no binding.
  const bindings = hostPorts
    .filter((port) => entriesForSamePort(port).every(isBound))
    .map((port) => `${keyOf(port)}=${port.host_ip}`);
  const portsWithoutAddress = ports.flatMap((port) => {
    if (port.mode !== 'host') return port;
    const { host_ip: _, ...rest } = port;
    return entriesForSamePort(port)[0] === port ? rest : [];
  });
  return withLabel(
    { ...service, ports: portsWithoutAddress },
    engineLabels.hostPorts,
    [...new Set(bindings)].join(),
  );
}
