import { expect, test } from '@jest/globals';
import { renderFindings } from '../../../../cmd/doctor/finding.ts';
import { runcFinding } from '../../../../cmd/doctor/runc.ts';

const all = ['CVE-2025-31133', 'CVE-2025-52565', 'CVE-2025-52881'];

test.each([
  ['1.1.5+ds1', '1.1.5+ds1-1+deb12u1', all],
  ['1.1.15+ds1', '1.1.15+ds1-2+b4', all],
  ['1.1.15+ds1', '1.1.15+ds1-2+deb13u1', ['CVE-2025-52881']],
  ['1.1.12-0ubuntu3', '', all],
  ['1.2.7', '', all],
  ['1.3.0-rc.1', '', all],
  ['1.3.2', '', all],
  ['1.4.0-rc.2', '', all],
  ['1.4.0~rc1+ds1', '', all],
])('runc %s (%s) gets a warning that names its vulnerabilities', (version, commit, missing) => {
  const { verdict, said, todo } = runcFinding({ version, commit });
  expect(verdict).toBe('warning');
  expect(said.match(/CVE-[\d-]+/g)).toEqual(missing);
  expect(todo).toContain('/usr/local/sbin/runc');
});

test.each([
  '1.2.8',
  '1.2.10',
  '1.3.3-0ubuntu1~24.04.2',
  '1.3.6+ds1',
  '1.4.0-rc.3',
  '1.4.0',
  '1.5.0-rc.1',
])('runc %s gets no warning', (version) => {
  expect(runcFinding({ version, commit: '' }).verdict).toBe('ok');
});

test('a runc without a version number is reported as unknown', () => {
  expect(runcFinding(undefined).verdict).toBe('unknown');
  expect(runcFinding({ version: 'unknown', commit: '' }).verdict).toBe('unknown');
});

test('the last line of the report points to the warning', () => {
  const report = (version: string): string =>
    renderFindings([runcFinding({ version, commit: '' })]);
  expect(report('1.2.7')).toMatch(/each server.*\n\n.* See 1 warning above\.$/);
  expect(report('1.2.8')).toMatch(/No problem found for this node\.$/);
});
