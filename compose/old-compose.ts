/** Handles services that natswarm before 0.4 deployed wrongly with an older Docker Compose. */
import type { ApiService } from '../domain/model/docker-api.ts';
import { modeBits } from './printed-forms.ts';
import type { ComposeService } from './service.ts';

const octal = (bits: number): string => bits.toString(8).padStart(4, '0');

/** Returns a warning for each deployed file whose mode is wrong because natswarm before 0.4 parsed the printed number as octal. */
export function correctedModeWarnings(
  name: string,
  service: ComposeService,
  deployed: ApiService | undefined,
): readonly string[] {
  const spec = deployed?.Spec.TaskTemplate.ContainerSpec;
  const kinds = [
    { kind: 'secret', uses: service.secrets, present: spec?.Secrets, dir: '/run/secrets/' },
    { kind: 'config', uses: service.configs, present: spec?.Configs, dir: '/' },
  ];
  return kinds.flatMap(({ kind, uses = [], present, dir }) =>
    uses.flatMap(({ source, target = source, mode }) => {
      if (mode === undefined) return [];
      const declared = modeBits(mode);
      const misread = Number.parseInt(String(declared), 8);
      const file = present?.find(
        ({ File }) => File && [File.Name, dir + File.Name].includes(target),
      )?.File;
      if (misread === declared || file?.Mode !== misread) return [];
      return `Warning: ${name}: ${kind} ${source}: tasks are replaced to correct its mode from ${octal(misread)} to the declared ${octal(declared)}. A user other than its owner may lose access; if the service runs as one, set the ${kind}'s uid`;
    }),
  );
}

/**
 * Omits devices in the older form from a service that is deployed without them, as it was by natswarm before 0.4.
 * Adding them would replace its tasks with ones that stay pending until a node allows the devices.
 */
export function withDeployedDevices(
  name: string,
  service: ComposeService,
  deployed: ApiService | undefined,
  warn: (line: string) => void,
): ComposeService {
  if (!deployed || !service.devices?.some((device) => typeof device === 'string')) return service;
  const present = deployed.Spec.TaskTemplate.ContainerSpec?.Labels?.['natswarm.devices'];
  if (present !== service.labels?.['natswarm.devices']) return service;
  warn(
    `Warning: ${name}: devices: ignored, because the service is deployed without them; to apply them, upgrade Docker Compose, or remove the service and deploy again`,
  );
  return { ...service, devices: [] };
}
