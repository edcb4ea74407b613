import { networkCreate } from '../network.ts';
import { renewCommandFor } from '../new-version.ts';
import { recreateService, restoreServiceSpec, serviceRemove } from '../service.ts';
import { daemonFault, type Fault } from '../../../common/errors.ts';
import type { Dependency } from '../../../model/dependency.ts';
import type { Service } from '../../../model/objects.ts';
import type { FileVersion, StackContent } from '../../../model/release.ts';
import type { ServiceSpec } from '../../../model/spec.ts';
import { sameData } from '../../../common/same-data.ts';
import { compact } from '../../../common/compact.ts';
import { referencesOf } from '../../../spec/dependency.ts';
import { hasProtection, protectLabel, withProtectionOf } from '../../../spec/labels/protect.ts';
import { withQuorumOf } from '../../../spec/labels/quorum.ts';
import { scaleRuleOf } from '../../../spec/labels/scale.ts';
import { stackOf } from '../../../spec/labels/stack.ts';
import type { View } from '../../../store/view.ts';
import { comparable, newestOf, servicesOf, versionOf } from '../../../releases/content.ts';
import { Interim } from '../../../releases/interim.ts';
import { type Draft, inAnyOrder } from './draft.ts';
import { withReachableData, withTrackedDirectories } from './near-data.ts';

/**
 * Returns the secret or config version to use for a recorded one, or undefined if it is gone.
 * A secret that was rotated or created again keeps its present value.
 */
function successorOf(view: View, { kind, name, id, digest }: FileVersion): Dependency | undefined {
  const recorded = view.get(kind, id);
  const newest = newestOf(view, kind, name);
  // A rotation withdraws a secret's old version.
  if (kind === 'secret') return recorded && !recorded.isWithdrawn ? recorded : newest;
  if (recorded) return recorded;
  // A deleted config is replaced only by one with the same content.
  return newest && versionOf(kind, newest).digest === digest ? newest : undefined;
}

const modeOf = ({ Mode }: ServiceSpec): string => Object.keys(Mode).join();

/**
 * Returns the restored spec with the service's present `ForceUpdate`, and with its present replica count if it was scaled since the deploy.
 * @param deployed The service's spec in the current release.
 */
function withScale(
  spec: ServiceSpec,
  { spec: present }: Service,
  deployed?: ServiceSpec,
): ServiceSpec {
  const { Mode, TaskTemplate } = present;
  // The present count stays if both specs autoscale, or if it differs from the deployed count.
  const isScaled =
    (scaleRuleOf(spec) && scaleRuleOf(present)) ?? (deployed && !sameData(deployed.Mode, Mode));
  return {
    ...spec,
    Mode: isScaled ? Mode : spec.Mode,
    TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: TaskTemplate.ForceUpdate },
  };
}

/** Writes an earlier content of a stack into a draft, as far as that is possible. */
export class Restore {
  readonly steps: string[] = [];
  readonly refusals: readonly Fault[];
  readonly #draft: Draft;
  readonly #stack: string;
  /** What others have changed in the stack while this rollback was fetching its images. The restore preserves those changes. */
  readonly #interim: Interim;
  /** The present IDs of recorded secrets, configs and networks. */
  readonly #ids = new Map<string, string>();

  /**
   * Performs the whole restore on the draft.
   * @param current the current release's content. With it, services keep a scale that was set since, and stay on the nodes with their data
   * @param fetched the release that has fetched the images for this rollback
   */
  constructor(
    draft: Draft,
    stack: string,
    content: StackContent,
    current?: StackContent,
    fetched?: string,
  ) {
    this.#interim = new Interim(draft.view, fetched);
    [this.#draft, this.#stack] = [draft, stack];
    for (const file of content.files) this.#secretOrConfig(file);
    // Remove the services that the content lacks. A mode cannot be changed, so a service with another mode is removed and created again.
    for (const { id, spec } of servicesOf(draft.view, stack)) {
      const wanted = content.services.find((one) => one.spec.Name === spec.Name);
      if (wanted && modeOf(wanted.spec) === modeOf(spec)) continue;
      if (this.#interim.keepsService(spec.Name)) continue;
      // Only an automatic rollback, which has no `current`, removes a protected service: the failed deploy has added it.
      if (current && hasProtection(spec.Labels)) {
        draft.warnings.push(`${spec.Name} stays, because it has the label ${protectLabel}`);
        continue;
      }
      draft.run(serviceRemove, { id });
      this.steps.push(`${spec.Name}: removed`);
    }
    this.refusals = inAnyOrder([
      ...content.networks.map((one) => ({ name: one.spec.Name, run: () => this.#network(one) })),
      ...content.services.map((one) => ({
        name: one.spec.Name,
        run: () => this.#service(one, current),
      })),
    ]);
  }

  /**
   * Chooses the version to use for a recorded secret or config, and notes its ID in `#ids`.
   * If the chosen version belongs to this stack and has been replaced, it becomes the current version of its name again.
   */
  #secretOrConfig(file: FileVersion): void {
    const [draft, { kind, name }] = [this.#draft, file];
    const isPreserved = this.#interim.keptFiles.some(({ id }) => id === file.id);
    const found = isPreserved ? newestOf(draft.view, kind, name) : successorOf(draft.view, file);
    if (found === undefined) return;
    this.#ids.set(file.id, found.id);
    if (found.id !== file.id && kind === 'secret')
      draft.warnings.push(
        `secret ${name} keeps its present value, because it was rotated or created again since`,
      );
    if (found.replacedBy === undefined || stackOf(found.spec.Labels) !== this.#stack) return;
    const body = {
      spec: { Name: name },
      restore: found.id,
      noRoll: true,
      keep: true,
      deploy: true,
    };
    draft.run(renewCommandFor(kind), body);
    this.steps.push(`${name}: restored`);
  }

  #network({ id, spec }: StackContent['networks'][number]): void {
    const [known] = this.#draft.view.where('network', 'name', spec.Name);
    if (!known && (stackOf(spec.Labels) !== this.#stack || spec.Driver !== 'overlay'))
      throw daemonFault('FailedPrecondition', 'this network was removed; create it again');
    this.#ids.set(id, known?.id ?? this.#draft.run(networkCreate, { spec }));
  }

  /** Restores one service to its recorded spec, `old`, or recreates the service if it was removed. Throws if that is impossible. */
  #service({ id, spec: old }: StackContent['services'][number], current?: StackContent): void {
    const { view, ctx } = this.#draft;
    if (this.#interim.keepsService(old.Name)) return;
    const present = view.serviceByName(old.Name);
    if (present && stackOf(present.spec.Labels) !== this.#stack)
      throw daemonFault('AlreadyExists', 'a service outside of the stack has this name');
    if (present && modeOf(present.spec) !== modeOf(old))
      throw daemonFault('FailedPrecondition', 'it is protected, and has another mode now');
    const lost = referencesOf(old.TaskTemplate.ContainerSpec).find((one) => !this.#ids.has(one.id));
    if (lost)
      throw daemonFault(
        'NotFound',
        `its version of ${lost.kind} ${lost.name} was deleted; deploy the old files instead`,
      );
    const spec = this.#specToRestore(id, old, present, current);
    if (present && sameData(comparable(spec), comparable(present.spec))) return;
    this.#draft.apply(
      present ? restoreServiceSpec(view, ctx, present, spec) : recreateService(view, ctx, id, spec),
    );
    this.steps.push(`${spec.Name}: restored`);
  }

  /**
   * Adapts a service's recorded spec to what has changed since it was recorded.
   * @param present The service as it is now, or undefined if it was removed.
   */
  #specToRestore(
    recordedId: string,
    recorded: ServiceSpec,
    present: Service | undefined,
    current: StackContent | undefined,
  ): ServiceSpec {
    let spec = withTrackedDirectories(this.#draft.view, this.#withPresentIds(recorded));
    // A replicated database keeps its present quorum label, or the rollback would stop all its members at once.
    if (present) spec = withProtectionOf(present.spec, withQuorumOf(present.spec, spec));
    if (current) spec = withReachableData(this.#draft, present?.id ?? recordedId, spec);
    if (!present) return spec;
    const deployed = current?.services.find((one) => one.spec.Name === recorded.Name)?.spec;
    // If the current release itself is restored, the replica count is restored too, unless the service autoscales.
    const restoresCurrent = deployed === recorded;
    return this.#interim.merged(withScale(spec, present, restoresCurrent ? undefined : deployed));
  }

  #withPresentIds(spec: ServiceSpec): ServiceSpec {
    const idOf = (id: string): string => this.#ids.get(id) ?? id;
    const { ContainerSpec: container, Networks } = spec.TaskTemplate;
    const ContainerSpec = compact({
      ...container,
      Secrets: container.Secrets?.map((one) => ({ ...one, SecretID: idOf(one.SecretID) })),
      Configs: container.Configs?.map((one) => ({ ...one, ConfigID: idOf(one.ConfigID) })),
    });
    const attached = Networks?.map((one) => ({ ...one, Target: idOf(one.Target) }));
    return {
      ...spec,
      TaskTemplate: compact({ ...spec.TaskTemplate, ContainerSpec, Networks: attached }),
    };
  }
}
