import { expect, test } from '@jest/globals';
import { EngineReply } from '../../../engine/docker-errors.ts';
import { lookupFailureOf, withLoginAdvice } from '../../../engine/registry.ts';

test.each([
  [401, 'unauthorized: authentication required', 'refused'],
  [403, 'denied: token has expired', 'refused'],
  [500, 'Head "https://r.test/v2/app/manifests/1": no basic auth credentials', 'refused'],
  [500, 'error parsing HTTP 403 response body: unexpected end of JSON input', 'refused'],
  [404, 'manifest unknown', 'missing'],
  [500, 'unknown: artifact shop/app:1 not found', 'missing'],
  [500, 'error parsing HTTP 404 response body: unexpected end of JSON input', 'missing'],
  [429, 'toomanyrequests: access denied for an hour', 'unavailable'],
  [500, 'received unexpected HTTP status: 503 Service Unavailable', 'unavailable'],
  [500, 'unknown: 404 page not found', 'unavailable'],
  [500, 'Head "https://r.test/v2/unauthorized/manifests/1": EOF', 'unavailable'],
  [500, 'dial tcp: connect: permission denied', 'unavailable'],
])('the engine’s response %d "%s" means %s', (status, text, outcome) => {
  expect(lookupFailureOf(new EngineReply(status, text))).toBe(outcome);
});

test.each([
  ['Head "https://r.test/v2/app/manifests/1": unauthorized', true],
  ['Head "https://r.test/v2/app/manifests/1": denied', true],
  ['error from registry: unauthorized\nunauthorized', true],
  ['pull access denied for app, repository does not exist', true],
  ['manifest unknown', false],
  ['mkdir /var/lib/docker/tmp: permission denied', false],
])('the pull error %j gets the advice to log in: %s', (text, isAdvised) => {
  expect(withLoginAdvice('r.test/app:1', text).includes('registry login r.test')).toBe(isAdvised);
});
