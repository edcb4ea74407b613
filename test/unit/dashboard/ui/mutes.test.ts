import { expect, test } from '@jest/globals';
import { loopKeyPrefix } from '../../../../dashboard/model/protocol.ts';
import { fromWhole } from '../../../../dashboard/model/state.ts';
import { DAY } from '../../../../dashboard/model/words.ts';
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

const key = `${loopKeyPrefix}k`;

test.each([
  ['is in a longer run', [], seenAt, { [key]: seenAt }],
  ['has returned', [{ ...problem, key, since: seenAt - MINUTE }], seenAt, { [key]: noon }],
  ['is a new one', [{ ...problem, key, since: seenAt + 1 }], seenAt, {}],
  ['has been gone for a day', [], noon - DAY, {}],
])('the mute of a restart loop that %s', (_, troubles, lastSeenAt, expected) => {
  const state = fromWhole(wholeOf({ ...fine(), troubles }));
  expect(lastingMutes({ [key]: lastSeenAt }, state)).toEqual(expected);
});
