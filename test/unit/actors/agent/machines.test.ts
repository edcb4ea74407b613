import { expect, test } from '@jest/globals';
import { engineMachine } from '../../../../actors/agent/engine.machine.ts';
import { feedLogic } from '../../../../actors/agent/feed.machine.ts';
import { Feed } from '../../../../actors/agent/feed.ts';
import { EngineError } from '../../../../actors/agent/ports/executor.ts';
import { sessionMachine } from '../../../../actors/agent/session.machine.ts';
import { type SessionPorts, sessionActors } from '../../../../actors/agent/session-actors.ts';
import { taskMachine } from '../../../../actors/agent/task.machine.ts';
import { type GraphOptions, unreachableStates } from '../../../support/unreachable-states.ts';
import { buildTask } from './builders.ts';
import { description } from './fake-engine.ts';

const container = { id: 'c', pid: 1, exitCode: 0 };
const found = [
  { kind: 'absent' },
  { kind: 'created', container },
  { kind: 'running', run: { container, ports: [] } },
  { kind: 'exited', exit: { container } },
];
const task: GraphOptions = {
  contents: {
    found: found.map((one) => ({ found: one })),
    prepared: [{ container }],
    started: [{ run: { container, ports: [] } }],
    exited: [{ exit: { container } }],
    failed: [true, false].map((retryable) => ({ error: new EngineError('no', retryable) })),
  },
  inputs: [
    { task: buildTask('t') },
    { task: buildTask('t', { desired: 'ready', isRouted: true }) },
  ],
};

const term = { generation: 1, epoch: 1 };
const session: GraphOptions = {
  contents: {
    bus: [{ connected: true }, { connected: false }],
    assign: [{ assign: { ...term, session: '', seq: 1, full: true, more: false } }],
    notice: [{ epoch: term }],
    'xstate.done.actor.0.session.greeting.describing': [{ output: description }],
    'xstate.done.actor.0.session.active.checking': [{ output: description }],
    'xstate.done.actor.0.session.greeting.hailing': [
      { output: { ok: true, ...term, heartbeatMs: 1 } },
      { output: { ok: false, isDisconnected: false } },
    ],
  },
  ignored: ['failures'],
};

const actors = sessionActors({} as SessionPorts);

const reply = (): void => undefined;
const feed: GraphOptions = {
  contents: { next: [{ request: { seq: 1, bytes: 1, holdMs: 1, reply } }], keep: [{ reply }] },
};
const feedMachine = feedLogic(() => ({ feed: new Feed(() => 0), read: () => undefined }));

test.each([
  ['engine', engineMachine, {}],
  ['task', taskMachine, task],
  ['session', sessionMachine.provide({ actors }), session],
  ['feed', feedMachine, feed],
] as const)('every state of the machine %s can be reached', (_, machine, options) => {
  expect(unreachableStates(machine, options)).toEqual([]);
});
