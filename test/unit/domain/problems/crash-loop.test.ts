import { expect, test } from '@jest/globals';
import { problems } from '../../../../domain/problems/problems.ts';
import { World } from '../orchestrate/world.ts';

test('a crash loop counts more failures than the task history keeps', () => {
  const world = new World();
  world.fate = () => ({ runsMs: 1_000, ends: 'failed' });
  world.create('web');
  world.run(119_000);
  expect(problems({ view: world.store }, world.now)[0]?.why).toContain('20 failures');
});
