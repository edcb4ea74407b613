// Follows a guide: runs the commands of its `console` blocks, and compares their output with what the guide shows.

import { expect } from '@jest/globals';
import { BASH } from './engine.ts';
import type { Laptop } from './hosts/laptop.ts';
import { programs } from './page-examples.ts';

export interface GuideStep {
  readonly command: string;
  /** The lines that must appear, in this order. `…` stands for any text. */
  readonly shown: readonly string[];
}

/** Returns the steps of each `console` block. `adapt` replaces the guide's example names. */
export const guideBlocks = (
  page: string,
  adapt = (text: string): string => text,
): readonly (readonly GuideStep[])[] =>
  programs(page, 'console').map((block) =>
    adapt(block)
      .split(/^\$ /m)
      .slice(1)
      .map((step) => {
        const [command = '', ...output] = step.trimEnd().split('\n');
        return { command, shown: output.filter((line) => line !== '…') };
      }),
  );

const collapsed = (text: string): string => text.replaceAll(/ +/g, ' ');
const patternOf = (line: string): string =>
  collapsed(line)
    .split('…')
    .map((part) => RegExp.escape(part))
    .join('.*');

/** Runs the steps, each of which must succeed. Resolves with the output of the last one. */
export async function followSteps(
  laptop: Laptop,
  steps: readonly GuideStep[] = [],
): Promise<string> {
  expect(steps).not.toEqual([]);
  let output = '';
  for (const { command, shown } of steps) {
    const { code, stdout } = await laptop.exec([...BASH, `{ ${command}; } 2>&1`], {
      timeoutMs: 600_000,
    });
    const lines = new RegExp(shown.map((line) => `^${patternOf(line)}$`).join('[^]*'), 'm');
    expect({ command, code, output: collapsed(stdout) }).toEqual({
      command,
      code: 0,
      output: expect.stringMatching(lines),
    });
    output = stdout;
  }
  return output;
}
