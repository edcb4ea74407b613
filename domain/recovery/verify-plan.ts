import * as v from 'valibot';
import type { TaskSpec } from '../model/spec.ts';
import { isVolumeName } from '../spec/volume-labels.ts';

/** A verification is a job with this container label. It is not a known label, so only the leader can add it. */
export const verifyLabel = 'natswarm.verification';

/** The file of the secret with restic's settings. The container does not get it. */
export const verifySecretFile = 'natswarm-verification';

const volume = v.pipe(v.string(), v.check(isVolumeName));
const planSchema = v.object({
  /** The volume that is verified, and then those that its service needs beside it. */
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

/** A shell command, or a JSON array for an image without a shell. */
export function checkCommandIn(text: string): string[] {
  const list = v.safeParse(
    v.pipe(v.string(), v.parseJson(), v.array(v.string()), v.nonEmpty()),
    text,
  );
  return list.success ? list.output : ['sh', '-c', text];
}

/** Begins the part of an error that a container has printed. Alerts leave it out. */
export const outputMark = '. Its output: ';
