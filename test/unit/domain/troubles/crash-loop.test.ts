import { expect, test } from '@jest/globals';
import { troubles } from '../../../../domain/troubles/troubles.ts';
import { World } from '../orchestrate/world.ts';

test('a crash loop counts more failures than the task history keeps', () => {
  const world = new World();
  world.fate = () => ({ runsMs: 1_000, ends: 'failed' });
  world.create('web');
  world.run(119_000);
  expect(troubles({ view: world.store }, world.now)[0]?.why).toContain('20 failures');
});
