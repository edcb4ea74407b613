import { isGlobal, isJob, jobRunOf } from '../../../domain/model/mode.ts';
import type { Service, Task } from '../../../domain/model/objects.ts';
import type { Store } from '../../../domain/store/store.ts';
import { isTerminal, isWanted } from '../../../domain/common/task-state.ts';
import type { Seen } from './audit.ts';
import { Violation } from './violation.ts';

/** Tells tasks of a service their place in it: a slot's number, or a node. */
export const slotKey =
  (service: Service) =>
  (task: Task): number | string =>
    isGlobal(service) ? task.nodeId : task.slot;

const tasksOfRun = (store: Store, service: Service): readonly Task[] =>
  [...store.tasksOfService(service.id)].filter((t) => t.run === jobRunOf(service));

/** The slots of a job's present run that have done their work. */
export const doneSlots = (
  store: Store,
  service: Service,
  isKnown: (task: Task) => boolean = () => true,
): ReadonlySet<number | string> =>
  new Set(
    tasksOfRun(store, service)
      .filter((task) => task.status.state === 'complete' && isKnown(task))
      .map(slotKey(service)),
  );

/** No more slots of a job are at work at the same time than may be, and none that is done begins anew. */
export function checkJobs({ seq, applied, store }: Seen): void {
  // a record holds many decisions: what is reported in it may have come after this one
  const reported = new Set(
    applied.flatMap(({ kind, id, before, after }) =>
      kind === 'task' && before?.status.state !== after?.status.state ? [id] : [],
    ),
  );
  for (const { kind, before, after } of applied) {
    if (kind !== 'task' || before !== undefined || after?.run === undefined) continue;
    const service = store.service(after.serviceId);
    if (service === undefined || !isJob(service)) continue;
    const done = doneSlots(store, service, ({ id }) => !reported.has(id));
    const slot = slotKey(service)(after);
    const broken = (what: string): never => {
      throw new Violation('job', `record ${seq}: ${service.spec.Name} ${what}`);
    };
    if (after.run === jobRunOf(service) && done.has(slot))
      broken(`does the work of slot ${slot} again`);
    const atWork = new Set(
      tasksOfRun(store, service)
        .filter(({ desired, status }) => isWanted(desired) && !isTerminal(status.state))
        .map(slotKey(service)),
    );
    const { MaxConcurrent = Number.POSITIVE_INFINITY } = service.spec.Mode.ReplicatedJob ?? {};
    if (atWork.size > MaxConcurrent) broken(`has ${atWork.size} at work, not ${MaxConcurrent}`);
  }
}
