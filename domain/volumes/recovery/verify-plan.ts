import * as v from 'valibot';
import type { TaskSpec } from '../../model/spec.ts';
import { isVolumeName } from '../../spec/labels/volume.ts';

/** A verification is a job with this container label. It is not a known label, so only the leader can add it. */
export const verifyLabel = 'natswarm.verification';

/** The file of the secret with restic's settings. The container does not get it. */
export const verifySecretFile = 'natswarm-verification';

const volume = v.pipe(v.string(), v.check(isVolumeName));
const planSchema = v.object({
  /** The volume being verified, followed by the other volumes that its service needs. */
  copies: v.array(
    v.object({ volume, scratch: volume, snapshot: v.pipe(v.string(), v.hexadecimal()) }),
  ),
  check: v.exactOptional(v.object({ command: v.array(v.string()), timeoutMs: v.number() })),
});
export type VerifyPlan = v.InferOutput<typeof planSchema>;

export function verifyPlanOf(spec: TaskSpec | undefined): VerifyPlan | undefined {
  const text = spec?.ContainerSpec?.Labels?.[verifyLabel];
  if (text === undefined) return undefined;
  const { success, output } = v.safeParse(v.pipe(v.string(), v.parseJson(), planSchema), text);
  return success ? output : undefined;
}

/** Parses a check command, which is a shell command or, for an image without a shell, a JSON array. */
export function checkCommandIn(text: string): string[] {
  const list = v.safeParse(
    v.pipe(v.string(), v.parseJson(), v.array(v.string()), v.nonEmpty()),
    text,
  );
  return list.success ? list.output : ['sh', '-c', text];
}

/** The separator before a container's output in an error message. Alerts omit that output. */
export const outputMark = '. Its output: ';
