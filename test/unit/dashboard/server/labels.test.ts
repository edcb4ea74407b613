import { expect, test } from '@jest/globals';
import { labelRows } from '../../../../dashboard/server/details.ts';

test.each([
  ['natswarm.http.host', true],
  ['com.docker.stack.namespace', true],
  ['natswarm.update.check', false],
  ['natswarm.scale.url', false],
  ['natswarm.backup.dump', false],
  ['traefik.http.middlewares.auth.basicauth.users', false],
])('the browser receives the value of the label %s: %s', (name, isShown) => {
  expect(labelRows({ [name]: 'value' })).toEqual([isShown ? { name, value: 'value' } : { name }]);
});
