import { expect, test } from '@jest/globals';
import { parseSummary } from '../../../../../domain/orchestration/volume-placement/disk-usage.ts';
import {
  occupiedTargetText,
  summaryText,
} from '../../../../../domain/orchestration/volume-placement/overwrite.ts';

test.each([
  ['86400', '4 KiB, last modified 1970-01-02 00:00 UTC'],
  ['-5', '4 KiB, age unknown'],
  ['99999999999999999', '4 KiB, age unknown'],
])('a volume whose newest file has the time %s is shown as "%s"', (seconds, text) => {
  expect(summaryText(parseSummary(`4096\t${seconds}\t/data\n`))).toBe(text);
});

test('without facts about the source, the target still describes its own copy and how to keep it', () => {
  expect(occupiedTargetText('db', { bytes: 2_048, modifiedAt: 0 }, {})).toMatch(
    /2 KiB.*1970-01-01.*size unknown, age unknown.*volume adopt db --node NODE.*--overwrite/,
  );
});
