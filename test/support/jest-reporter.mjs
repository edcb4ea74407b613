// Records each file's result as soon as it has one, so that deploy/test can resume a run that was interrupted.
//
// NATSWARM_TEST_RESULTS/FILE.passed: all of its tests have passed. FILE.json: any other result. summary.mjs reads both.

import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

const { NATSWARM_TEST_RESULTS: dir, NATSWARM_TEST_STAGE: stage } = process.env;

export default class FileResults {
  onTestFileResult(_, { testFilePath, testResults, testExecError, failureMessage, perfStats }) {
    const file = relative('.', testFilePath);
    const withStatus = (wanted) => testResults.filter(({ status }) => status === wanted);
    const [good, bad] = [withStatus('passed'), withStatus('failed')];
    const failures = bad.map(({ title, failureMessages }) => [`${file}: ${title}`, failureMessages.join('\n')]);
    if (testExecError && bad.length === 0) failures.push([file, failureMessage ?? '']);
    const skipped = testResults.length - good.length - bad.length;
    const path = join(dir, file);
    // see jest-environment.ts
    const ms = existsSync(`${path}.cpu-ms`) ? Number(readFileSync(`${path}.cpu-ms`, 'utf8')) : perfStats.runtime;
    const seconds = Math.round(ms / 1000);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(`${path}.new`, JSON.stringify({ file, stage, seconds, passed: good.length, skipped, failures }));
    renameSync(`${path}.new`, `${path}.${failures.length + skipped === 0 ? 'passed' : 'json'}`);
  }
}
