import { expect, test } from '@jest/globals';
import { fromWhole } from '../../../../dashboard/model/state.ts';
import { lastingMutes } from '../../../../dashboard/ui/mutes.ts';
import { fine } from '../../../support/page/scenes.ts';
import { MINUTE, noon, wholeOf } from '../../../support/page/swarm.ts';

const problem = { key: 'k', kind: 'node-down', severity: 'warning', title: '', what: '', why: '' };
const seenAt = noon - 10 * MINUTE;

test.each([
  ['lasts', [{ ...problem, since: seenAt - MINUTE }], { k: noon }],
  ['lasts, and has no start time', [problem], { k: noon }],
  ['has ended', [], {}],
  ['has ended and returned while no page was open', [{ ...problem, since: seenAt + 1 }], {}],
])('the mute of a problem that %s', (_, troubles, expected) => {
  const state = fromWhole(wholeOf({ ...fine(), troubles }));
  expect(lastingMutes({ k: seenAt }, state)).toEqual(expected);
});
