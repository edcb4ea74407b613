import { userMessage } from '../../client/user-message.ts';
import { errorText } from '../../domain/common/errors.ts';
import { awaitedIn, awaitedText } from '../../domain/maintenance/awaited.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { rebootLabels } from '../../domain/spec/labels/reboot.ts';
import type { Health, Maintenance, SwarmAccess } from './maintenance.ts';
import { type Member, nameOfMember } from './members.ts';
import { type JobWait, pauseForJobs } from './running-jobs.ts';

/**
 * Returns one of the node labels from which an interrupted reboot resumes. `availability` is set once it is the node's turn, and has the
 * availability to restore. `services` has the services to wait for afterwards.
 */
export const labelOf = ({ Spec }: Member, name: keyof typeof rebootLabels): string | undefined =>
  Spec.Labels?.[rebootLabels[name]];

/** Moves or stops one node's tasks before its reboot (`vacate`), and brings them back afterwards (`refill`). */
export class RebootTurn {
  readonly #swarm: Maintenance<SwarmAccess>;
  readonly #node: Member;
  readonly #baseline: Health;

  private constructor(swarm: Maintenance<SwarmAccess>, node: Member, baseline: Health) {
    this.#swarm = swarm;
    this.#node = node;
    this.#baseline = baseline;
  }

  /** Creates a node's turn with its baseline: the services' health before the reboot, which must be reached again afterwards. */
  static async of(swarm: Maintenance<SwarmAccess>, node: Member): Promise<RebootTurn> {
    if (!labelOf(node, 'availability')) {
      const dependents = await swarm.call('node.dependents', { id: node.ID });
      return new RebootTurn(swarm, node, await swarm.healthBaseline(node, dependents));
    }
    // An interrupted reboot may have stopped the node's services already, so their earlier health is read from a label.
    return new RebootTurn(swarm, node, awaitedIn(labelOf(node, 'services')));
  }

  /** The availability that the node had before the reboot began. */
  get #originalAvailability(): Member['Spec']['Availability'] {
    return (labelOf(this.#node, 'availability') ??
      this.#node.Spec.Availability) as Member['Spec']['Availability'];
  }

  /** Pauses the node, waits for its jobs, moves the tasks that can move, and drains the rest. */
  async vacate(jobWait: JobWait): Promise<void> {
    const swarm = this.#swarm;
    const node = this.#node;
    const availabilityDuringReboot = node.Spec.Availability === 'drain' ? 'drain' : 'pause';
    const labels = {
      [rebootLabels.availability]: this.#originalAvailability,
      [rebootLabels.services]: awaitedText(this.#baseline),
    };
    await pauseForJobs(swarm.access, node, jobWait, {
      begin: () => swarm.update(node, { Availability: availabilityDuringReboot }, labels),
      undo: () => this.#restoreSpec(Object.keys(labels)),
    });
    await swarm.evacuate(node, this.#baseline).catch(async (error: unknown) => {
      // A service that failed elsewhere may need this node, so it is reactivated. It stays marked for the reboot.
      const secondFailureText = await this.#reactivate(Object.keys(labels)).then(
        () => '',
        (second: unknown) => `; then ${errorText(second)}`,
      );
      throw new Error(`not rebooted, because ${userMessage(error)}${secondFailureText}`, {
        cause: error,
      });
    });
    await swarm.drain(node);
  }

  /** Lets the tasks return after the reboot, waits for the services, and removes all reboot labels. */
  refill(): Promise<void> {
    return this.#reactivate(Object.values(rebootLabels));
  }

  /** Restores the node's earlier availability, and removes `labels` once the services run again. */
  async #reactivate(labels: readonly string[]): Promise<void> {
    const swarm = this.#swarm;
    const node = this.#node;
    // Tasks can only return to an active node. A node that was drained before the reboot had none.
    if (this.#originalAvailability !== 'drain') {
      await swarm.update(node, { Availability: 'active' });
      await swarm.revive(this.#baseline);
      await swarm.untilHealthy(node, this.#baseline).catch((error: Error) => {
        throw new Error(
          `${error.message}; to skip that wait, run "docker node update --label-rm ${rebootLabels.services} ${shellWord(nameOfMember(node))}"`,
        );
      });
    }
    await this.#restoreSpec(labels);
  }

  /** Restores the node's earlier availability and removes these labels. Unlike `#reactivate`, it does not wait for services. */
  #restoreSpec(labels: readonly string[]): Promise<void> {
    const removed = Object.fromEntries(labels.map((label) => [label, undefined]));
    return this.#swarm.update(this.#node, { Availability: this.#originalAvailability }, removed);
  }
}
