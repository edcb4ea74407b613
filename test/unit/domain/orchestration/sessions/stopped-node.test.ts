import { expect, test } from '@jest/globals';
import { failedProbeResult } from '../../../../../domain/orchestration/sessions/stopped-node.ts';
import { reasonByText } from '../../../../../domain/common/fault-reasons.ts';

test.each([
  ['connect ECONNREFUSED 10.0.1.4:9', 'responded'],
  ['no answer within 5 s', 'silent'],
  ['connect EHOSTUNREACH 10.0.1.4:9', 'silent'],
  ['too many probes are running on this node', 'unknown'],
  ['nsenter: cannot open /run/docker/netns/1f: No such file or directory', 'unknown'],
  ['spawn nsenter EAGAIN', 'unknown'],
])('a probe that fails with "%s" shows that its target answers: %s', (error, answers) => {
  expect(failedProbeResult({ message: error, reason: reasonByText(error) })).toBe(answers);
});
