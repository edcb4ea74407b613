import * as v from 'valibot';
import type { DependencyRequest } from '../domain/orchestration/sessions/dependency.ts';
import { limits } from '../domain/common/limits.ts';
import { dependencyKinds } from '../domain/model/dependency.ts';
import { lenient, name, reader } from './wire.ts';
import { refusalBody } from './wire-fault.ts';

const id = name(limits.descriptionNameMax);

/** A node's request to the leader for something that one of its tasks depends on, such as a secret or a config. */
const dependencyRequest: v.GenericSchema<unknown, DependencyRequest> = v.object({
  taskId: id,
  kind: v.picklist([...dependencyKinds, 'network', 'volume', 'client']),
  id,
  request: v.optional(v.string()),
});
export const dependencyRequestFrom = reader(dependencyRequest);

/** The leader's response: the dependency's data, or the reason for the refusal. */
const dependencyReply = v.union([
  v.object({ ok: v.literal(true), data: v.string(), isTemplate: lenient(v.literal(true)) }),
  refusalBody,
]);
export const dependencyReplyFrom = reader(dependencyReply);
