import type { Labels } from '../model/spec.ts';

/** `docker stack deploy` sets it on each service. */
export const stackLabel = 'com.docker.stack.namespace';

const stackForm = /^[\w-]{1,63}$/;

/** Ignores labels that are not valid names. */
export function stackOf(labels: Labels | undefined): string | undefined {
  const stack = labels?.[stackLabel];
  return stack !== undefined && stackForm.test(stack) ? stack : undefined;
}
