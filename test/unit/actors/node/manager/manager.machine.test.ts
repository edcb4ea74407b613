// A manager's life. Its steps are provided by each test, which decides how they end.

import { describe, expect, test } from '@jest/globals';
import { createActor, fromCallback, fromPromise } from 'xstate';
import type { LogMembership } from '../../../../../actors/node/manager/log-membership.ts';
import {
  type ManagerLifeEvent,
  managerMachine,
} from '../../../../../actors/node/manager/manager.machine.ts';
import { Incompatible } from '../../../../../domain/store/format/format.ts';
import { settle } from '../../../../support/settle.ts';
import { unreachableStates } from '../../../../support/unreachable-states.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';

const newcomer: LogMembership = { nodeId: 'a', generation: 0, form: 'several', joining: true };
const joining: LogMembership = { ...newcomer, generation: 2 };
const placed: LogMembership = { nodeId: 'a', generation: 2, form: 'several' };

test('every state can be reached; two are left as soon as they are entered', () => {
  const opened = 'actor.0.manager.placed.log.followingLog';
  const unreachable = unreachableStates(managerMachine, {
    inputs: [newcomer],
    contents: {
      'xstate.done.actor.0.manager.moving': [{ output: joining }, { output: placed }],
      [`xstate.done.${opened}`]: [{ output: joining }, { output: placed }],
      [`xstate.error.${opened}`]: [{ error: new Incompatible('newer') }, { error: new Error('x') }],
    },
    ignored: ['failures'],
  });
  expect(unreachable).toEqual(['starting', 'placed.log.running.choosing']);
});

type Step = 'findLog' | 'checkDisk' | 'runServer' | 'openLog' | 'joinLog' | 'serve';
type LaterStep = 'handOver' | 'retreat' | 'closeLog' | 'move';

/** A step that has begun and not ended. */
interface Begun {
  readonly end: (result?: unknown) => Promise<void>;
  readonly fail: (error: unknown) => Promise<void>;
}

function manager(membership: LogMembership) {
  const clock = new VirtualClock();
  const steps = new Map<string, Begun>();
  const reports: string[] = [];
  let send: (event: ManagerLifeEvent) => void = () => undefined;
  const step = <T = void>(name: Step | LaterStep) =>
    fromPromise<T>(
      ({ signal }) =>
        new Promise((resolve, reject) => {
          const settled = (settleStep: () => void): Promise<void> => {
            steps.delete(name);
            settleStep();
            return settle();
          };
          steps.set(name, {
            end: (result) => settled(() => resolve(result as T)),
            fail: (error) => settled(() => reject(error as Error)),
          });
          signal.addEventListener('abort', () => steps.delete(name));
        }),
    );
  const logic = managerMachine.provide({
    actors: {
      events: fromCallback<ManagerLifeEvent>(({ sendBack }) => {
        send = sendBack;
      }),
      findLog: step('findLog'),
      checkDisk: step('checkDisk'),
      runServer: step('runServer'),
      openLog: step<LogMembership>('openLog'),
      joinLog: step('joinLog'),
      serve: step('serve'),
      handOver: step('handOver'),
      retreat: step('retreat'),
      closeLog: step('closeLog'),
      move: step<LogMembership>('move'),
    },
    actions: {
      startManager: () => reports.push('start'),
      reportFailure: (_, { part, inMs }) => reports.push(`${part} in ${inMs}`),
      reportUnsupported: (_, { why }) => reports.push(why),
    },
  });
  const actor = createActor(logic, { clock, input: membership });
  actor.start();
  return {
    clock,
    reports,
    send: (event: ManagerLifeEvent) => send(event),
    running: () => [...steps.keys()].toSorted(),
    at: (name: Step | LaterStep): Begun => {
      const begun = steps.get(name);
      if (begun === undefined) throw new Error(`${name} does not run`);
      return begun;
    },
  };
}

/** A manager with a place, which serves. */
async function serving() {
  const made = manager(placed);
  await made.at('checkDisk').end();
  made.send({ type: 'serverUp' });
  await made.at('openLog').end(placed);
  expect(made.running()).toEqual(['runServer', 'serve']);
  return made;
}

test('a new manager finds the log, checks its disk, starts its server, joins, and serves', async () => {
  const { running, at, send, reports } = manager(newcomer);
  expect(running()).toEqual(['findLog']);
  send({ type: 'moved' });
  expect(running()).toEqual(['move']);
  await at('move').end(joining);
  expect(running()).toEqual(['checkDisk', 'openLog']);
  await at('checkDisk').end();
  expect(running()).toEqual(['openLog', 'runServer']);
  await at('openLog').end(joining);
  expect(running()).toEqual(['joinLog', 'runServer']);
  await at('joinLog').end();
  expect(running()).toEqual(['runServer', 'serve']);
  expect(reports).toEqual(['start']);
});

describe('what fails starts again alone, later each time', () => {
  test('the server', async () => {
    const { running, at, clock, reports } = await serving();
    await at('runServer').fail(new Error('killed'));
    expect(running()).toEqual(['serve']);
    clock.advance(100);
    expect(running()).toEqual(['checkDisk', 'serve']);
    await at('checkDisk').fail(new Error('no space'));
    clock.advance(199);
    expect(running()).toEqual(['serve']);
    clock.advance(1);
    expect(running()).toEqual(['checkDisk', 'serve']);
    expect(reports).toEqual(['start', 'server in 100', 'server in 200']);
  });

  test('the manager, once it has ended', async () => {
    const { running, at, clock, send, reports } = await serving();
    send({ type: 'crashed', error: new Error('broken rule') });
    expect(running()).toEqual(['closeLog', 'runServer']);
    await at('closeLog').end();
    clock.advance(100);
    expect(running()).toEqual(['openLog', 'runServer']);
    expect(reports).toEqual(['start', 'log in 100']);
  });

  test('a failure counts as the first one again after a quiet time', async () => {
    const { at, clock, send, reports } = await serving();
    for (let i = 0; i < 2; i++) {
      await at('runServer').fail(new Error('killed'));
      clock.advance(100);
      await at('checkDisk').end();
      send({ type: 'serverUp' });
      clock.advance(16_000);
    }
    expect(reports).toEqual(['start', 'server in 100', 'server in 100']);
  });
});

test('a manager that needs another version stands still, while its server runs on', async () => {
  const { running, at, clock, send, reports } = await serving();
  send({ type: 'crashed', error: new Incompatible('install a newer version') });
  await at('closeLog').end();
  clock.advance(60_000);
  expect(running()).toEqual(['runServer']);
  expect(reports.at(-1)).toContain('install a newer version');
});

test.each([
  ['closed', 'handOver'],
  ['stranded', 'retreat'],
] as const)('a generation that is %s leads into another one', async (type, step) => {
  const { running, at, send } = await serving();
  send({ type });
  expect(running()).toEqual([step, 'runServer'].toSorted());
  send({ type: 'moved' });
  send({ type: 'moved' });
  expect(running()).toEqual(['move']);
  await at('move').end({ ...placed, generation: 3 });
  expect(running()).toEqual(['checkDisk', 'openLog']);
});
