import { rebootLabels } from '../../domain/maintenance/labels.ts';
import type { Maintenance, SwarmAccess } from './maintenance.ts';
import { type Member, nameOfMember } from './members.ts';

export const labelOf = ({ Spec }: Member, name: keyof typeof rebootLabels): string | undefined =>
  Spec.Labels?.[rebootLabels[name]];

/** What happens to a node's tasks before and after the reboot of its server. */
export class RebootTurn {
  readonly #swarm: Maintenance<SwarmAccess>;
  readonly #node: Member;
  readonly #awaited: readonly string[];

  private constructor(swarm: Maintenance<SwarmAccess>, node: Member, awaited: readonly string[]) {
    [this.#swarm, this.#node, this.#awaited] = [swarm, node, awaited];
  }

  static async of(swarm: Maintenance<SwarmAccess>, node: Member): Promise<RebootTurn> {
    const awaited = labelOf(node, 'availability')
      ? (labelOf(node, 'services')?.split(',') ?? [])
      : await swarm.healthyOn(node);
    return new RebootTurn(swarm, node, awaited);
  }

  get #availability(): Member['Spec']['Availability'] {
    return (labelOf(this.#node, 'availability') ??
      this.#node.Spec.Availability) as Member['Spec']['Availability'];
  }

  async vacate(): Promise<void> {
    const [swarm, node] = [this.#swarm, this.#node];
    const held = node.Spec.Availability === 'drain' ? 'drain' : 'pause';
    const labels = {
      [rebootLabels.availability]: this.#availability,
      [rebootLabels.services]: this.#awaited.join(),
    };
    await swarm.update(node, { Availability: held }, labels);
    await swarm.evacuate(node);
    await swarm.drain(node);
  }

  async refill(): Promise<void> {
    const [swarm, node, Availability] = [this.#swarm, this.#node, this.#availability];
    // its tasks can only return to an active node
    if (Availability !== 'drain') {
      await swarm.update(node, { Availability: 'active' });
      await swarm.revive(this.#awaited);
      await swarm.untilHealthy(this.#awaited).catch((error: Error) => {
        throw new Error(
          `${error.message}; to skip that wait, run "docker node update --label-rm ${rebootLabels.services} ${nameOfMember(node)}"`,
        );
      });
    }
    const removed = Object.values(rebootLabels).map((label) => [label, undefined] as const);
    await swarm.update(node, { Availability }, Object.fromEntries(removed));
  }
}
