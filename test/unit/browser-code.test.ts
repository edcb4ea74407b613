// The compiler allows all of Node.js 26, but the dashboard and the SDK also run in older browsers (deploy/bundle-page.js).

import { expect, test } from '@jest/globals';
import { build } from 'esbuild';
import { projectRoot } from '../support/project-files.ts';

const tooNew =
  /\.(?:getOrInsert\w*|toBase64|toHex)\(|Uint8Array\.from(?:Base64|Hex)|\busing \w+ =/g;

test.each(['dashboard/ui/main.tsx', 'sdk/browser.ts'])(
  '%s uses nothing that the oldest supported browsers lack',
  async (entry) => {
    const { outputFiles } = await build({
      absWorkingDir: projectRoot,
      entryPoints: [entry],
      bundle: true,
      packages: 'external',
      format: 'esm',
      write: false,
    });
    expect(outputFiles.map(({ text }) => text.match(tooNew))).toEqual([null]);
  },
);
