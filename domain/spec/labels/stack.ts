import type { Labels } from '../../model/spec.ts';

/** The label with the stack's name, which `docker stack deploy` sets on each service. */
export const stackLabel = 'com.docker.stack.namespace';

const stackForm = /^[\w-]{1,63}$/;

/** Returns the name of the stack that an object belongs to, or undefined if the label is absent or not a valid name. */
export function stackOf(labels: Labels | undefined): string | undefined {
  const stack = labels?.[stackLabel];
  return stack !== undefined && stackForm.test(stack) ? stack : undefined;
}
