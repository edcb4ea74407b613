import type { Node } from '../../model/objects.ts';

/**
 * The node labels from which `natswarm node reboot` continues after an interruption. They lack the usual prefix `natswarm.`, and cannot
 * be renamed because they are stored.
 */
export const rebootLabels = {
  /** The host's boot ID when the reboot was requested. The node still has to be rebooted while its host has this ID. */
  boot: 'reboot.boot',
  /** Set once it is the node's turn. The value is the availability to restore afterwards. */
  availability: 'reboot.availability',
  /** The services to wait for after the reboot (`awaitedText`). */
  services: 'reboot.services',
} as const;

export const isRebooting = (node: Node | undefined): boolean =>
  node?.spec.Labels?.[rebootLabels.availability] !== undefined;

/** Returns the availability that the node has when it is not being rebooted. */
export const usualAvailability = ({ spec }: Node): Node['spec']['Availability'] =>
  (['active', 'pause', 'drain'] as const).find(
    (one) => one === spec.Labels[rebootLabels.availability],
  ) ?? spec.Availability;
