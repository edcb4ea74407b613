/** The commands of `natswarm run`. A run is a one-off job that copies a service (`copy-spec.ts`), and lasts while its client attends it. */
import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import { jobResultView } from '../../model/mode.ts';
import { containerName, type Service } from '../../model/objects.ts';
import { runsPlugin } from '../../model/plugin.ts';
import type { Attendance } from '../../model/service-copy.ts';
import { freshAttendance, needsRenewal } from '../../orchestration/planners/attendance.ts';
import { firstSlotOf } from '../../orchestration/volume-placement/claims.ts';
import {
  nodeOfUntrackedData,
  replicaToCopy,
  writerWarnings,
} from '../../orchestration/volume-placement/copy-data.ts';
import { invalid } from '../../spec/faults.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import { teamsLevel } from '../../store/format/levels.ts';
import { accessChange } from '../../model/access.ts';
import { tasksOfRun } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { containerOperations } from '../operations/container.ts';
import { type Command, command, field } from './command.ts';
import { type CopyOptions, copySpec, onNodeOnly } from './copy-spec.ts';
import { existing } from './faults.ts';
import { requireFeature } from './feature.ts';

/** Creates the job that runs a command for a service, and records that in the audit log. */
export const containerRun: Command = command(
  'container.run',
  containerOperations['container.run'].request,
  (view, ctx, { id: serviceId, ...options }) => {
    requireFeature(view, teamsLevel, 'one-off commands');
    const service = existing('service', serviceId, view.service(serviceId));
    checkRun(view, service, options);
    const id = ctx.newId();
    const suffix = `-run-${id.slice(-8)}`;
    const name = service.spec.Name.slice(0, limits.nameLengthMax - suffix.length) + suffix;
    if (view.serviceByName(name) !== undefined)
      throw new Fault('AlreadyExists', `service ${name} already exists: run the command again`);
    const replica = replicaToCopy(view, service);
    const spec = copySpec(view, name, replica, options);
    const copy = firstSlotOf({ id, spec, specVersion: 1 });
    const nodeId = nodeOfUntrackedData(view, copy, replica);
    const object = {
      id,
      spec: nodeId === undefined ? spec : onNodeOnly(spec, nodeId),
      specVersion: 1,
      executedAt: ctx.now,
      // A digest marks a one-off job. No spec has this one, so `service.run` never returns this job.
      jobDigest: id,
      attendance: freshAttendance(ctx.now, options.attach === true),
    };
    const changes: readonly Change[] = [
      { op: 'put', kind: 'service', object },
      accessChange({
        action: 'run',
        container: name,
        service: { id: serviceId, name: service.spec.Name },
      }),
    ];
    return { changes, result: { id, warnings: writerWarnings(view, copy) } };
  },
);

function checkRun(view: View, { spec }: Service, options: CopyOptions): void {
  if (runsPlugin(spec.TaskTemplate))
    throw invalid(`service ${spec.Name} is a plugin, and has no container`);
  if (options.command.length === 0) throw invalid('a command is required');
  if (options.stdin && !options.attach) throw invalid('"stdin" needs "attach"');
  const text = [options.entrypoint, ...options.command].join(' ');
  if (text.includes('\0') || text.length > limits.runCommandLengthMax)
    throw invalid(
      `a command may have ${limits.runCommandLengthMax} characters, and no NUL character`,
    );
  const runs = [...view.list('service')].filter(({ attendance }) => attendance);
  if (runs.length >= limits.runsMax)
    throw new Fault(
      'ResourceExhausted',
      `${runs.length} commands of "natswarm run" are in progress: wait for one to end`,
    );
}

/** Returns the job of a run. Throws for any other service. */
function runWithId(view: View, id: string): Service & { readonly attendance: Attendance } {
  const job = view.service(id);
  if (job?.attendance === undefined) throw new Fault('NotFound', `run ${id} not found`);
  return { ...job, attendance: job.attendance };
}

/** Renews the lease of a run, lets its container start if the client asks for that, and returns the run's progress. */
export const containerAttend: Command = command(
  'container.attend',
  { id: field.id, start: field.flag },
  (view, { now }, { id, start }) => {
    const job = runWithId(view, id);
    const isHeld = job.attendance.isHeld && !start;
    const isChanged = isHeld !== job.attendance.isHeld || needsRenewal(job.attendance, now);
    const changes = isChanged
      ? [patchOf('service', id, { attendance: freshAttendance(now, isHeld) })]
      : [];
    const [task] = tasksOfRun(view, job);
    const result = {
      id,
      State: task?.status.state ?? 'new',
      ...(task?.nodeId && { Container: containerName(task) }),
      ...jobResultView(job),
    };
    return { changes, result };
  },
);

/** Removes a run. Its reconciler stops and removes its container afterwards. */
export const containerRemove: Command = command(
  'container.remove',
  { id: field.id },
  (view, _ctx, { id }) => {
    runWithId(view, id);
    return { changes: [{ op: 'delete', kind: 'service', id }], result: { id } };
  },
);
