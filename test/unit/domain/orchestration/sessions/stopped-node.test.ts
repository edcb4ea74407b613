import { expect, test } from '@jest/globals';
import { hasTargetResponded } from '../../../../../domain/orchestration/sessions/stopped-node.ts';
import { reasonByText } from '../../../../../domain/common/fault-reasons.ts';

test.each([
  ['connect ECONNREFUSED 10.0.1.4:9', true],
  ['no answer within 5 s', false],
  ['connect EHOSTUNREACH 10.0.1.4:9', false],
  ['too many probes are running on this node', undefined],
  ['nsenter: cannot open /run/docker/netns/1f: No such file or directory', undefined],
  ['spawn nsenter EAGAIN', undefined],
])('a probe that fails with "%s" shows that its target answers: %s', (error, answers) => {
  expect(hasTargetResponded({ message: error, reason: reasonByText(error) })).toBe(answers);
});
