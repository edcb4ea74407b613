import { createHash } from 'node:crypto';
import { daemonFault, Fault } from '../../domain/common/errors.ts';
import { compareText } from '../../domain/common/ids.ts';
import { decode } from '../../domain/model/decode.ts';
import { jobEndOf, jobResultView, jobRunOf } from '../../domain/model/mode.ts';
import { jobWaitMsMax } from '../../domain/interface/operations/job.ts';
import { hasFinalLogs } from '../../domain/orchestration/planners/job-end.ts';
import { isRecord } from '../../domain/common/same-data.ts';
import { hasOutcome, jobLabels } from '../../domain/spec/labels/job.ts';
import { ignoredFields } from '../../domain/spec/ignored-fields.ts';
import { serviceType } from '../../domain/spec/service.ts';
import type { View } from '../../domain/store/view.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { inScope } from '../../lib/scopes.ts';
import type { Deps } from '../call.ts';
import { clientFault } from '../http/errors.ts';
import { required } from '../resolve.ts';
import { serviceActions } from '../routes/service.ts';
import type { Handlers } from './handler.ts';

const depthMax = 32;

/** The operations that run a one-off job and wait for its result. Running the same name and spec again returns the existing job. */
export const jobHandlers: Handlers = {
  async 'service.run'(deps, { spec: written, timeoutMs, retainMs }, caller) {
    const spec = decode(serviceType, written);
    const { Name } = spec;
    if (!Name) throw daemonFault('InvalidArgument', 'a job needs a name');
    const jobDigest = createHash('sha256')
      .update(JSON.stringify(canonical(written)))
      .digest('hex');
    // Check for an existing job first, because the networks or the image of a finished job may be gone.
    const existing = sameJob(await deps.swarm.read(), Name, jobDigest);
    if (existing !== undefined) return existing;
    const Labels = {
      ...spec.Labels,
      ...(timeoutMs !== undefined && { [jobLabels.timeout]: `${timeoutMs}ms` }),
      ...(retainMs !== undefined && { [jobLabels.retain]: `${retainMs}ms` }),
    };
    const given = { spec: { ...spec, Labels }, jobDigest, apiVersion: deps.identity.maxVersion };
    try {
      const { body } = await serviceActions.create(deps, caller, given);
      const { ID, Warnings } = body as { ID: string; Warnings: readonly string[] | null };
      const ignored = ignoredFields(serviceType, written).join(', ');
      const warnings = [...(Warnings ?? [])];
      if (ignored) warnings.push(`ignored unknown fields of the spec: ${ignored}`);
      return { ID, ...(warnings.length > 0 && { Warnings: warnings }) };
    } catch (error) {
      // A concurrent request may have created the same job since the check above.
      if (clientFault(error).code !== 'AlreadyExists') throw error;
      const winner = sameJob(await deps.swarm.read(), Name, jobDigest);
      if (winner === undefined) throw error;
      return winner;
    }
  },

  async 'service.wait'(deps, { id, waitMs = 0 }) {
    const view = await waitForJobEnd(deps, id, Math.min(waitMs, jobWaitMsMax));
    const job = required('service', id, view.service(id));
    const result = jobResultView(job);
    const HasFinalLogs = result.Result !== undefined && hasFinalLogs(view, job);
    return { ID: id, Run: jobRunOf(job), ...result, HasFinalLogs };
  },
};

/** Normalizes a spec for hashing: sorts its keys, and drops null fields and the IDs of secrets and configs, which a rotation changes. */
function canonical(value: unknown, path: readonly string[] = []): unknown {
  if (path.length > depthMax) throw daemonFault('InvalidArgument', 'the spec is nested too deeply');
  if (Array.isArray(value)) return value.map((item) => canonical(item, [...path, '']));
  if (!isRecord(value)) return value;
  // A path that ends with `secrets` or `configs` and a list entry leads to a reference to a secret or config.
  const isReference = /^(secrets|configs)$/i.test(path.at(-2) ?? '');
  const isRotatedId = (key: string): boolean => isReference && /^(secret|config)id$/i.test(key);
  return Object.fromEntries(
    Object.entries(value)
      .filter(([key, item]) => item !== null && !isRotatedId(key))
      .sort(([a], [b]) => compareText(a, b))
      .map(([key, item]) => [key, canonical(item, [...path, key])]),
  );
}

/** Returns the existing job with this name and spec digest, if any. Throws `AlreadyExists` if the name belongs to anything else. */
function sameJob(view: View, name: string, digest: string): { readonly ID: string } | undefined {
  const found = view.serviceByName(name);
  if (found === undefined) return undefined;
  // A run is numbered by the service version that began it, so run 1 means that no update has restarted the job.
  if (found.jobDigest === digest && jobRunOf(found) === 1) return { ID: found.id };
  const how = found.jobDigest === digest ? 'and has been updated' : 'with another spec';
  const text = `service ${name} already exists ${how}: use another name, or remove it`;
  throw daemonFault('AlreadyExists', text);
}

/** Waits until the job has ended or is removed, for at most `waitMs`, and returns the state at that time. */
async function waitForJobEnd({ swarm, closing }: Deps, id: string, waitMs: number): Promise<View> {
  const ended = new AbortController();
  const unwatch = swarm.watch((changes) => {
    for (const change of changes) {
      if (change.kind !== 'service' || change.id !== id) continue;
      const isRemovedOrEnded = !change.after || jobEndOf(change.after);
      if (isRemovedOrEnded) ended.abort();
    }
  });
  try {
    const view = await swarm.read();
    const job = required('service', id, view.service(id));
    if (!hasOutcome(job))
      throw new Fault(
        'FailedPrecondition',
        `service ${job.spec.Name} is not a job with the label ${jobLabels.timeout} or ${jobLabels.retain}`,
      );
    if (jobEndOf(job) !== undefined || waitMs === 0) return view;
    await inScope([ended.signal, closing], (scope) => pause(systemClock, waitMs, scope));
    return await swarm.read();
  } finally {
    unwatch();
  }
}
