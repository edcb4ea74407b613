import { type EventObject, fromCallback, fromPromise, type NonReducibleUnknown } from 'xstate';

/** Stands for a machine's action until `provide` replaces it. */
export const provided =
  <Params = undefined>() =>
  (_args: unknown, _params: Params): void =>
    undefined;

/** Stands for a machine's asynchronous step until `provide` replaces it. */
export const providedStep = <Output = void, Input = NonReducibleUnknown>() =>
  fromPromise<Output, Input>(() => Promise.reject(new Error('this step is not provided')));

/** Stands for a machine's subscription until `provide` replaces it. */
export const providedCallback = <Event extends EventObject, Input = NonReducibleUnknown>() =>
  fromCallback<Event, Input>(() => undefined);
