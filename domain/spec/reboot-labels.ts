import type { Node } from '../model/objects.ts';

/** Node labels with which `natswarm node reboot` continues after an interruption. They are stored, so they keep these names without the usual prefix. */
export const rebootLabels = {
  /** The node is to be rebooted, unless its server's present boot is another one than this. */
  boot: 'reboot.boot',
  /** Its turn has come; this availability is restored afterwards. */
  availability: 'reboot.availability',
  /** The services that are awaited afterwards (`awaitedText`). */
  services: 'reboot.services',
} as const;

export const isRebooting = (node: Node | undefined): boolean =>
  node?.spec.Labels?.[rebootLabels.availability] !== undefined;

/** The availability that the node has apart from its reboot. */
export const usualAvailability = ({ spec }: Node): Node['spec']['Availability'] =>
  (['active', 'pause', 'drain'] as const).find(
    (one) => one === spec.Labels[rebootLabels.availability],
  ) ?? spec.Availability;
