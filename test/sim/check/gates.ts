import { isJob, jobRunOf } from '../../../domain/model/mode.ts';
import type { Service, Task } from '../../../domain/model/objects.ts';
import { DirtyCheck } from '../../../domain/orchestration/planners/dirty.ts';
import { canaryOf } from '../../../domain/spec/labels/canary.ts';
import { jobBefore, updateCheckOf } from '../../../domain/spec/labels/gate.ts';
import type { Store } from '../../../domain/store/store.ts';
import { statusOf } from '../workload/specs.ts';
import type { Seen } from './audit.ts';
import { tookHealthy } from './rolling.ts';
import { nodesThatCameBack, placeOf } from './slots.ts';
import { Violation } from './violation.ts';

/** An update, from the record that gave the service this version. */
interface Update {
  readonly version: number;
  readonly begunAt: number;
  /** Slots whose running task it has replaced. */
  readonly places: Set<string>;
}

const isMoveOrRollback = ({ moving, updateStatus }: Service): boolean =>
  moving !== undefined || updateStatus?.state.startsWith('rollback') === true;

/**
 * An update replaces no running task before its job has succeeded, none but its canaries before these have run for their time and the
 * address has answered, and none after it has failed. Then the service goes back if it is to.
 */
export class ReleaseCheck {
  readonly #updates = new Map<string, Update>();
  /** Slots of a job's run that are complete. */
  readonly #done = new Map<string, Set<number>>();
  /** The last record in which a job of this name was complete. */
  readonly #succeededAt = new Map<string, number>();

  readonly record = (seen: Seen): void => {
    const { seq, applied, store } = seen;
    for (const change of applied) {
      const { kind, id, before, after } = change;
      if (kind === 'service') {
        if (after === undefined) this.#updates.delete(id);
        else if (after.specVersion !== before?.specVersion)
          this.#updates.set(id, { version: after.specVersion, begunAt: seq, places: new Set() });
        if (before !== undefined && after !== undefined) checkEnd(seq, before, after);
      } else if (kind === 'task' && after?.status.state === 'complete')
        this.#note(seq, after, store);
    }
    const cameBack = nodesThatCameBack(applied);
    for (const { kind, before, after } of applied) {
      if (kind !== 'task' || before !== undefined || after === undefined) continue;
      this.#checkJob(seen, after);
      if (after.byUpdate === true && tookHealthy(after, store, applied, cameBack))
        this.#checkStep(seen, after);
    }
  };

  #note(seq: number, { serviceId, slot, run }: Task, store: Store): void {
    const job = store.service(serviceId);
    if (job === undefined || !isJob(job) || run !== jobRunOf(job)) return;
    const key = `${serviceId}/${run}`;
    const done = this.#done.get(key) ?? new Set();
    this.#done.set(key, done.add(slot));
    if (done.size >= (job.spec.Mode.ReplicatedJob?.TotalCompletions ?? 1))
      this.#succeededAt.set(job.spec.Name, seq);
  }

  /** Nor does a task that has failed come back in the new version before that. */
  #checkJob(seen: Seen, { serviceId, specVersion, replaces = '' }: Task): void {
    const service = seen.store.service(serviceId);
    const update = this.#updates.get(serviceId);
    const last = seen.store.task(replaces);
    if (service === undefined || last === undefined || update?.version !== specVersion) return;
    if (!new DirtyCheck(service).isDirty(last, undefined)) return;
    const job = jobBefore(service.spec.Labels);
    if (job === undefined || statesOf(seen, service).some(isMoveOrRollback)) return;
    if ((this.#succeededAt.get(job) ?? -1) < update.begunAt)
      throw broken(seen, service, `before job ${job} has succeeded`);
  }

  #checkStep(seen: Seen, step: Task): void {
    const { entry, store } = seen;
    const service = store.service(step.serviceId);
    const update = this.#updates.get(step.serviceId);
    // a decision of the version before may be in the same record
    if (service === undefined || update?.version !== step.specVersion) return;
    const { Labels, TaskTemplate } = service.spec;
    const states = statesOf(seen, service);
    if (states.every(({ updateStatus }) => updateStatus?.state === 'paused'))
      throw broken(seen, service, 'after the update was paused');
    if (states.some(isMoveOrRollback)) return;
    const canary = canaryOf(Labels);
    const check = updateCheckOf(Labels);
    const first = Math.max(
      canary?.countOf(service.updateProgress?.total ?? 1) ?? 0,
      check === undefined ? 0 : 1,
    );
    if (canary !== undefined && update.places.size >= first) {
      const ran = [...store.tasksOfService(service.id)].filter(
        ({ specVersion, runningAt = Infinity }) =>
          specVersion === step.specVersion && runningAt <= entry.at - (canary.waitMs ?? 0),
      );
      if (ran.length < first)
        throw broken(seen, service, `before ${first} canaries have run for their time`);
    }
    update.places.add(placeOf(step));
    const isSound = statusOf(TaskTemplate.ContainerSpec.Image) === 200;
    if (check !== undefined && !isSound && update.places.size > first)
      throw broken(seen, service, 'though the first ones do not answer well');
  }
}

/** The service as the decisions in this record may have seen it. */
const statesOf = ({ applied }: Seen, service: Service): readonly Service[] => [
  ...applied.flatMap((change) =>
    change.kind === 'service' && change.id === service.id ? [change.before ?? service] : [],
  ),
  service,
];

const broken = ({ seq }: Seen, { spec }: Service, what: string): Violation =>
  new Violation('release', `record ${seq}: a task of ${spec.Name} is replaced ${what}`);

/** An update that fails is rolled back or paused, as its service says. */
function checkEnd(seq: number, before: Service, after: Service): void {
  if (before.updateStatus?.state !== 'updating') return;
  const { state, message = '' } = after.updateStatus ?? {};
  const action = before.spec.UpdateConfig?.FailureAction ?? 'pause';
  const goesBack = action === 'rollback' && before.previousSpec !== undefined;
  const isOther =
    (state === 'paused' && goesBack && before.moving === undefined) ||
    (state === 'rollback_started' && !goesBack && !message.startsWith('manually'));
  if (isOther)
    throw new Violation(
      'release',
      `record ${seq}: ${after.spec.Name} is ${state} (${message}), its failure action is ${action}`,
    );
}
