import { fromPromise } from 'xstate';
import type { ActorSpec } from './child.ts';

/** Wraps an async function as a child that runs until its scope aborts. Resolving earlier is an exit, and rejecting is a failure. */
export const asyncChild = (
  run: (scope: AbortSignal) => Promise<void>,
): Pick<ActorSpec, 'logic' | 'input'> => ({
  logic: fromPromise<void, Promise<void>>(({ input }) => input),
  input: (scope, closing) => {
    const ended = run(scope);
    closing(ended);
    return ended;
  },
});
