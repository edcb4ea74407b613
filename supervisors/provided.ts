import { type EventObject, fromCallback, fromPromise, type NonReducibleUnknown } from 'xstate';

/** Returns a typed placeholder for an xstate machine's action, which `provide` replaces. */
export const provided =
  <Params = undefined>() =>
  (_args: unknown, _params: Params): void =>
    undefined;

/** Returns a typed placeholder for a machine's asynchronous step, which `provide` replaces. */
export const providedStep = <Output = void, Input = NonReducibleUnknown>() =>
  fromPromise<Output, Input>(() => Promise.reject(new Error('this step is not provided')));

/** Returns a typed placeholder for a machine's subscription, which `provide` replaces. */
export const providedCallback = <Event extends EventObject, Input = NonReducibleUnknown>() =>
  fromCallback<Event, Input>(() => undefined);
