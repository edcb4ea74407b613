import { assign, forwardTo, fromCallback, setup } from 'xstate';
import { SwarmError } from './errors.ts';
import type { ServiceView } from './service-view.ts';
import { isAbout, isSettled, isStopped, lookAt, settleMs } from './service-view.ts';
import type { AnySwarm } from './swarm.ts';

export type ServiceEvent =
  | { readonly type: 'scale'; readonly replicas: number }
  /** Applies a JSON merge patch to the Docker service spec. */
  | { readonly type: 'patch'; readonly patch: object }
  | { readonly type: 'rollback' }
  | { readonly type: 'remove' };

interface Input {
  readonly swarm: AnySwarm;
  readonly name: string;
}
interface Context extends Input {
  readonly view: ServiceView | undefined;
  /** The error from the last rejected command. */
  readonly error: SwarmError | undefined;
}

type Seen =
  | { readonly type: 'seen'; readonly view: ServiceView }
  | { readonly type: 'gone' }
  | { readonly type: 'refused'; readonly error: SwarmError };

/** Reads the service after each of its changes, and carries out the commands that the actor receives. */
const service = fromCallback<ServiceEvent, Input, Seen>(({ input, sendBack, receive }) => {
  const { swarm, name } = input;
  const end = new AbortController();
  const { signal } = end;
  /** Incremented at the beginning and the end of each command: a view that was read across one of these may be outdated. */
  let commands = 0;
  const tell = (seen: Seen): void => {
    if (!signal.aborted) sendBack(seen);
  };
  const refused = (error: unknown): void => tell({ type: 'refused', error: asSwarmError(error) });
  const look = async (): Promise<number | undefined> => {
    const before = commands;
    const seen = await lookAt(swarm, name, signal);
    if (commands === before)
      tell(seen === undefined ? { type: 'gone' } : { type: 'seen', view: seen.view });
    return seen?.index;
  };
  const carryOut = async (event: ServiceEvent): Promise<void> => {
    commands += 1;
    await order(swarm.service(name), event).catch(refused);
    commands += 1;
    await look();
  };
  let timer: ReturnType<typeof setTimeout> | undefined;
  const follow = async (): Promise<void> => {
    const after = await look();
    if (after === undefined) return;
    for await (const event of swarm.events({ after, signal })) {
      if (!isAbout(name, event) || timer !== undefined) continue;
      timer = setTimeout(() => {
        timer = undefined;
        look().catch(refused);
      }, settleMs);
    }
  };
  follow().catch(refused);
  receive((event) => {
    carryOut(event).catch(refused);
  });
  return () => {
    end.abort();
    clearTimeout(timer);
  };
});

const order = (target: ReturnType<AnySwarm['service']>, event: ServiceEvent): Promise<void> => {
  switch (event.type) {
    case 'scale':
      return target.scale(event.replicas);
    case 'patch':
      return target.patch(event.patch);
    case 'rollback':
      return target.rollback();
    case 'remove':
      return target.remove();
  }
};

const asSwarmError = (error: unknown): SwarmError =>
  error instanceof SwarmError ? error : new SwarmError('Unknown', String(error));

/**
 * An xstate actor that tracks a service: `invoke: { src: serviceActor, input: { swarm, name: 'web' } }`. It starts in `unknown`, moves
 * between `converging`, `converged` and `stopped` (update paused), and reaches the final state `gone` when the service is removed. Its
 * context holds the latest service status and the error from the last rejected command.
 */
export const serviceActor = setup({
  types: {
    context: {} as Context,
    events: {} as ServiceEvent | Seen,
    input: {} as Input,
  },
  actors: { service },
  actions: {
    note: assign((_, { view }: { view: ServiceView }) => ({ view })),
    complain: assign((_, { error }: { error: SwarmError }) => ({ error })),
    forget: assign({ error: undefined }),
  },
  guards: {
    isSettled: (_, { view }: { view: ServiceView }) => isSettled(view),
    isStopped: (_, { view }: { view: ServiceView }) => isStopped(view),
  },
}).createMachine({
  id: 'service',
  context: ({ input }) => ({ ...input, view: undefined, error: undefined }),
  invoke: {
    id: 'service',
    src: 'service',
    input: ({ context: { swarm, name } }) => ({ swarm, name }),
  },
  initial: 'unknown',
  on: {
    scale: { target: '.converging', actions: ['forget', forwardTo('service')] },
    patch: { target: '.converging', actions: ['forget', forwardTo('service')] },
    rollback: { target: '.converging', actions: ['forget', forwardTo('service')] },
    remove: { actions: ['forget', forwardTo('service')] },
    refused: { actions: { type: 'complain', params: ({ event }) => event } },
    gone: '.gone',
    seen: [
      {
        guard: { type: 'isStopped', params: ({ event }) => event },
        target: '.stopped',
        actions: { type: 'note', params: ({ event }) => event },
      },
      {
        guard: { type: 'isSettled', params: ({ event }) => event },
        target: '.converged',
        actions: { type: 'note', params: ({ event }) => event },
      },
      { target: '.converging', actions: { type: 'note', params: ({ event }) => event } },
    ],
  },
  states: { unknown: {}, converging: {}, converged: {}, stopped: {}, gone: { type: 'final' } },
});
