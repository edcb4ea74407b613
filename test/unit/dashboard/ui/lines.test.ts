import { expect, test } from '@jest/globals';
import { failureLine } from '../../../../dashboard/server/logs.ts';
import { lastOf, withHostnames } from '../../../../dashboard/ui/lines.ts';
import { nodeAwayText, nodeUnavailableText } from '../../../../domain/monitoring/logs/notices.ts';

const failure = failureLine(['id1', 'id2'].map(nodeUnavailableText).join(', '));

test('the last lines are the newest of all tasks, and then why the log is incomplete', () => {
  const lines = [3, 4, 1, 2].map((at) => ({ at, task: 'web.1', text: '' }));
  expect(lastOf([...lines, failure], 3)).toEqual([lines[0], lines[1], failure]);
});

test('notices name nodes by hostname, and the output of tasks is not changed', () => {
  const nameOf = (id: string): string => id.replace('id', 'host');
  const ofTask = (text: string): string => withHostnames({ task: 'web.1', text }, nameOf);
  expect(withHostnames(failure, nameOf)).toMatch(/node host1 is not available, node host2 is/);
  expect(ofTask(nodeAwayText('id1'))).toBe(nodeAwayText('host1'));
  expect(ofTask('node id1 is not available')).toBe('node id1 is not available');
});
