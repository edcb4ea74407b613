import { createHash } from 'node:crypto';
import { dispatchedJob } from '../../domain/interface/commands/job.ts';
import { Fault } from '../../domain/common/errors.ts';
import { compareText } from '../../domain/common/ids.ts';
import { limits } from '../../domain/common/limits.ts';
import { type Handlers, responseOf } from './handler.ts';

/** The length of the hash in a job's name. No common ID has it, so the dashboard can tell these names from those that programs choose. */
const hashLength = 26;

const digestOf = (value: unknown): string =>
  createHash('sha256').update(JSON.stringify(value)).digest('hex');

/** Returns the service name of a template's job. The key is hashed, so that it cannot select a name, such as that of another service. */
export function jobNameOf(template: string, key: string): string {
  if (key.length > limits.jobKeyLengthMax)
    throw new Fault('InvalidArgument', `a job's key may have ${limits.jobKeyLengthMax} characters`);
  const prefix = template.slice(0, limits.nameLengthMax - hashLength - 1);
  return `${prefix}-${digestOf([template, key]).slice(0, hashLength)}`;
}

/** The operations that start and cancel the jobs of a job template. Each job is a service, identified by the caller's key. */
export const dispatchHandlers: Handlers = {
  async 'service.dispatch'({ swarm }, { id: template, key, env = {} }, caller) {
    const values = Object.entries(env).sort(([a], [b]) => compareText(a, b));
    const [name] = values.find(([, value]) => typeof value !== 'string') ?? [];
    if (name !== undefined)
      throw new Fault('InvalidArgument', `the value of ${name.slice(0, 100)} must be a string`);
    const identity = { template, name: jobNameOf(template, key), jobDigest: digestOf(values) };
    // A repeated dispatch attaches to the existing job, and writes nothing to the state log.
    const known = dispatchedJob(await swarm.read(), identity);
    if (known !== undefined) return { ID: known.id };
    return responseOf(
      await swarm.command('service.dispatch', { ...identity, key, env, ...caller }),
    );
  },

  async 'service.cancel'({ swarm }, { id, key }, caller) {
    if (key === undefined)
      return responseOf(await swarm.command('service.cancel', { id, ...caller }));
    const job = (await swarm.read()).serviceByName(jobNameOf(id, key));
    if (job?.dispatch?.template !== id)
      throw new Fault('NotFound', `job template ${id} has no job with this key`);
    return responseOf(await swarm.command('service.cancel', { id: job.id, ...caller }));
  },
};
