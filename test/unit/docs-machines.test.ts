// Keeps the state names in docs/internals/state-machines.md equal to those of the real machines.

import { describe, expect, test } from '@jest/globals';
import type { AnyStateNode } from 'xstate';
import { taskMachine } from '../../actors/agent/task.machine.ts';
import { nodeMachine } from '../../actors/manager/leader/dispatch/node.machine.ts';
import { reconcilerMachine } from '../../actors/manager/leader/reconcile/reconciler.machine.ts';
import { matchesOf } from '../support/documents.ts';
import { readProjectFile } from '../support/project-files.ts';

const sections = readProjectFile('docs/internals/state-machines.md').split(/^## /m);

/** Returns the names of all states below a state, including nested ones. */
const stateNamesOf = (parent: AnyStateNode): readonly string[] =>
  Object.values(parent.states).flatMap((state) => [state.key, ...stateNamesOf(state)]);

describe.each<[string, AnyStateNode]>([
  ['Node', nodeMachine.root],
  ['Service', reconcilerMachine.root],
  ['Task', taskMachine.root],
])('the section "%s"', (heading, root) => {
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const states = stateNamesOf(root).toSorted();

  test('has a diagram with exactly the states of its machine', () => {
    const diagram = /^```mermaid\nstateDiagram-v2\n([^`]*)```/m.exec(section)?.[1] ?? '';
    const withoutLabelsAndKeywords = diagram.replaceAll(/:.*|\bdirection \w+|\bstate /g, '');
    expect(matchesOf(withoutLabelsAndKeywords, /\w+/g).toSorted()).toEqual(states);
  });

  test('has a table with exactly the states of its machine', () => {
    expect(matchesOf(section, /^\| `(\w+)` \| \w/gm).toSorted()).toEqual(states);
  });
});
