import { expect, test } from '@jest/globals';
import { checkGateLabels, updateCheckOf } from '../../../../domain/spec/labels/gate.ts';
import { body, faultOf, serviceSpecFrom } from './helpers.ts';

const before = 'natswarm.update.before';
const check = 'natswarm.update.check';
const timeout = 'natswarm.update.check.timeout';
const refusal = (Labels: Record<string, string>, more: object = {}): string =>
  faultOf(() => checkGateLabels(serviceSpecFrom(body({}, {}, { Labels, ...more }))));

test('an address has a host, or is one of the tasks themselves', () => {
  const of = (url: string) => updateCheckOf({ [check]: url, [timeout]: '2m' });
  const own = 'http://:8080/healthz?a=b';
  expect(of(own)).toEqual({ url: own, ownPort: 8_080, timeoutMs: 120_000 });
  const other = 'https://shop.example.com:8443/healthz';
  expect(of(other)).toEqual({ url: other, ownPort: undefined, timeoutMs: 120_000 });
  expect(updateCheckOf({ [check]: own })?.timeoutMs).toBe(60_000);
});

test.each([
  '',
  '/healthz',
  ':8080/healthz',
  'http://',
  'http://:0/',
  'http://:99999/',
  'https://:443/',
  'ftp://example.com/',
  'file:///etc/passwd',
  'http://name:password@example.com/',
  'http://example.com/a b',
  `http://example.com/${'a'.repeat(1_024)}`,
])('the address %j is refused', (url) => {
  expect(refusal({ [check]: url })).toContain(`label ${check} must be a URL such as`);
});

test('what does not fit is refused with what to do', () => {
  expect(refusal({ [timeout]: '1m' })).toContain(`needs the label ${check}`);
  expect(refusal({ [check]: 'http://:80/', [timeout]: '25h' })).toContain(
    'must be a duration from 1s',
  );
  expect(refusal({ [before]: 'a,b' })).toContain('must be the name of one job');
  expect(refusal({ [before]: 'web' })).toContain('service web is not a job');
  expect(refusal({ [before]: 'a' }, { Mode: { ReplicatedJob: {} } })).toContain(
    'is not supported for jobs',
  );
  expect(refusal({ [before]: 'migrate', [check]: 'http://:80/' })).toBe('no fault');
});
